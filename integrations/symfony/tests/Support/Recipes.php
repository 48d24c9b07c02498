<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Support;

/**
 * Composer's plugin Flex makes the files of a new application by recipes from GitHub. Where it cannot reach them, it takes
 * what is in its cache; so these are put there. They have the settings of Symfony's own as far as docs/symfony/README.md meets them.
 */
final class Recipes
{
	/** Where there is nothing, so that they are always taken from the cache. */
	private const AT = 'https://recipes.invalid/';

	/** Packages whose version the skeleton restricts to that of Symfony. */
	private const SPLIT = [
		'symfony/console', 'symfony/dotenv', 'symfony/framework-bundle', 'symfony/lock', 'symfony/messenger', 'symfony/runtime', 'symfony/yaml',
	];

	/** @param string $folder for COMPOSER_CACHE_REPO_DIR */
	public static function keep(string $folder): void
	{
		mkdir("$folder/flex", 0700, true);
		// Flex keeps a response by its address.
		$keep = static fn (string $name, array $body) => file_put_contents(
			"$folder/flex/" . preg_replace('/[^a-z0-9.]/i', '-', $name),
			json_encode(['body' => $body, 'headers' => []], JSON_THROW_ON_ERROR),
		);
		$recipes = self::recipes();
		foreach ($recipes as $package => [$manifest, $files]) {
			foreach ($files as $path => $text) {
				$manifest['copy-from-recipe'][$path] = $path;
				$files[$path] = ['contents' => explode("\n", $text), 'executable' => str_starts_with($path, 'bin/')];
			}
			$recipe = ['manifest' => $manifest, 'files' => $files, 'ref' => sha1(serialize($files))];
			$keep(self::AT . strtr($package, '/', '.') . '.1.0.json', ['manifests' => [$package => $recipe]]);
		}
		$links = [
			'repository' => 'github.com/symfony/recipes',
			'origin_template' => '{package}:{version}@github.com/symfony/recipes:main',
			'recipe_template' => self::AT . '{package_dotted}.{version}.json',
		];
		$keep('symfony/recipes/flex/main/index.json', [
			'recipes' => array_fill_keys(array_keys($recipes), ['1.0']),
			'versions' => ['next' => '8.2', 'splits' => array_fill_keys(self::SPLIT, ['6.4', '7.4', '8.1'])],
			'aliases' => [],
			'branch' => 'main',
			'is_contrib' => false,
			'_links' => $links,
		]);
		$keep('symfony/recipes-contrib/flex/main/index.json', ['recipes' => [], '_links' => $links]);
	}

	/** @return array<string, array{array<string, mixed>, array<string, string>}> package => manifest, and files by their paths */
	private static function recipes(): array
	{
		$console = <<<'PHP'
			#!/usr/bin/env php
			<?php
			require_once dirname(__DIR__) . '/vendor/autoload_runtime.php';
			return fn (array $context) => new Symfony\Bundle\FrameworkBundle\Console\Application(
				new App\Kernel($context['APP_ENV'], (bool) $context['APP_DEBUG']),
			);
			PHP;
		$index = <<<'PHP'
			<?php
			require_once dirname(__DIR__) . '/vendor/autoload_runtime.php';
			return fn (array $context) => new App\Kernel($context['APP_ENV'], (bool) $context['APP_DEBUG']);
			PHP;
		$kernel = <<<'PHP'
			<?php
			namespace App;

			class Kernel extends \Symfony\Component\HttpKernel\Kernel
			{
				use \Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
			}
			PHP;
		$services = <<<'YAML'
			services:
			    _defaults: { autowire: true, autoconfigure: true }
			    App\: { resource: '../src/' }
			YAML;
		$doctrine = <<<'YAML'
			doctrine:
			    dbal:
			        url: '%env(resolve:DATABASE_URL)%'
			    orm:
			        auto_mapping: true
			        mappings:
			            App: { type: attribute, is_bundle: false, dir: '%kernel.project_dir%/src/Entity', prefix: 'App\Entity', alias: App }
			YAML;
		$messenger = <<<'YAML'
			framework:
			    messenger:
			        transports:
			            # async: '%env(MESSENGER_TRANSPORT_DSN)%'
			            sync: 'sync://'
			        routing:
			YAML;
		$phpunit = <<<'XML'
			<?xml version="1.0" encoding="UTF-8"?>
			<phpunit bootstrap="tests/bootstrap.php">
				<php><server name="APP_ENV" value="test" force="true"/></php>
				<testsuites><testsuite name="all"><directory>tests</directory></testsuite></testsuites>
			</phpunit>
			XML;
		$bootstrap = <<<'PHP'
			<?php
			require dirname(__DIR__) . '/vendor/autoload.php';
			(new Symfony\Component\Dotenv\Dotenv())->bootEnv(dirname(__DIR__) . '/.env');
			PHP;
		$bundle = static fn (string $class) => ['bundles' => [$class => ['all']]];
		return [
			'symfony/flex' => [[], ['.env' => '']],
			'symfony/console' => [[], ['bin/console' => $console]],
			'symfony/framework-bundle' => [
				$bundle('Symfony\Bundle\FrameworkBundle\FrameworkBundle')
					+ ['env' => ['APP_ENV' => 'dev', 'APP_SECRET' => ''], 'composer-scripts' => ['cache:clear' => 'symfony-cmd']],
				[
					'public/index.php' => $index,
					'src/Kernel.php' => $kernel,
					'config/services.yaml' => $services,
					'config/packages/framework.yaml' => "framework:\n    secret: '%env(APP_SECRET)%'\n    session: true\nwhen@test:\n    framework:\n        test: true\n",
				],
			],
			'symfony/routing' => [[], ['config/routes.yaml' => "controllers:\n    resource: routing.controllers\n"]],
			'symfony/lock' => [['env' => ['LOCK_DSN' => 'flock']], ['config/packages/lock.yaml' => "framework:\n    lock: '%env(LOCK_DSN)%'\n"]],
			'symfony/messenger' => [
				['env' => ['MESSENGER_TRANSPORT_DSN' => 'doctrine://default?auto_setup=0']],
				['config/packages/messenger.yaml' => $messenger],
			],
			'phpunit/phpunit' => [
				[],
				['phpunit.dist.xml' => $phpunit, 'tests/bootstrap.php' => $bootstrap, '.env.test' => "KERNEL_CLASS='App\Kernel'\n"],
			],
			'doctrine/doctrine-bundle' => [
				$bundle('Doctrine\Bundle\DoctrineBundle\DoctrineBundle')
					+ ['env' => ['DATABASE_URL' => 'postgresql://app:!ChangeMe!@127.0.0.1:5432/app?serverVersion=16&charset=utf8']],
				['config/packages/doctrine.yaml' => $doctrine, 'src/Entity/.gitignore' => ''],
			],
			'doctrine/doctrine-migrations-bundle' => [
				$bundle('Doctrine\Bundle\MigrationsBundle\DoctrineMigrationsBundle'),
				[
					'config/packages/doctrine_migrations.yaml' =>
						"doctrine_migrations:\n    migrations_paths:\n        'DoctrineMigrations': '%kernel.project_dir%/migrations'\n",
					'migrations/.gitignore' => '',
				],
			],
		];
	}
}
