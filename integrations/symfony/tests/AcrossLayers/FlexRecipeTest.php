<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Tests\Support\Skeleton;
use Symfony\Component\Finder\Finder;

/** Lets Flex apply the recipe to a new application, and then follows the recipe's post-install text. */
final class FlexRecipeTest extends TestCase
{
	private const RECIPE = __DIR__ . '/../../recipe/redislock/symfony/2.0';

	private const FILES = [
		'config/packages/failures.yaml' => <<<'YAML'
			framework:
			    messenger:
			        failure_transport: failed
			        transports: { async: 'doctrine://default', failed: 'doctrine://default?queue_name=failed' }
			        routing: { App\Ship: async }
			YAML,
		'src/Ship.php' => <<<'PHP'
			<?php
			namespace App;

			#[\RedisLock\Symfony\Messenger\Locked('order:{id}')]
			final class Ship
			{
				public int $id = 7;
			}
			PHP,
		'src/Shipping.php' => <<<'PHP'
			<?php
			namespace App;

			#[\Symfony\Component\Console\Attribute\AsCommand('app:ship')]
			final class Shipping
			{
				public function __construct(
					private \Symfony\Component\Messenger\MessageBusInterface $bus,
					private \Doctrine\DBAL\Connection $db,
					private \RedisLock\Client $client,
				) {}

				public function __invoke(): int
				{
					$this->bus->dispatch(new Ship());
					return 0;
				}

				#[\Symfony\Component\Messenger\Attribute\AsMessageHandler]
				public function handle(Ship $ship): void
				{
					$recorded = $this->db->fetchOne('SELECT max(fence) FROM redislock_fences');
					$lock = $this->client->inspect('order:7');
					file_put_contents('handled', json_encode([$lock['held'], $lock['fence'] === $recorded]));
				}
			}
			PHP,
	];

	private Skeleton $skeleton;

	protected function tearDown(): void
	{
		$this->skeleton->stop();
	}

	public function testANewApplicationHandlesALockedMessage(): void
	{
		$skeleton = $this->skeleton = new Skeleton();
		self::publish(trim($skeleton->run('echo "$COMPOSER_CACHE_REPO_DIR/flex"')));
		$output = $skeleton->run(<<<'SH'
			composer create-project symfony/skeleton shop && cd shop
			composer config extra.symfony.allow-contrib true
			../redislock/scripts/composer-packages --zip-only packages/redislock
			composer config repositories.redislock artifact packages/redislock
			composer require symfony/orm-pack symfony/doctrine-messenger 'redislock/symfony:^3.1' 2>&1
			test ! -e vendor/redislock/symfony/recipe
			SH);
		$this->assertStringContainsString('A failure_transport in config/packages/messenger.yaml.', $output);
		$env = $skeleton->run('cat .env');
		$this->assertMatchesRegularExpression('~^# All web .*\nREDISLOCK_DSN=redis://127.0.0.1:6379$~m', $env);

		array_map($skeleton->write(...), array_keys(self::FILES), self::FILES);
		$output = $skeleton->run(<<<'SH'
			export DATABASE_URL="sqlite:///$PWD/var/shop.sqlite"
			bin/console doctrine:migrations:diff && bin/console doctrine:migrations:migrate --no-interaction
			bin/console redislock:clean-up && bin/console redislock doctor
			bin/console app:ship && bin/console messenger:consume async --limit=1 --time-limit=30
			SH);
		$this->assertStringContainsString("\n0 problems", $output);
		$this->assertSame('[true,true]', $skeleton->run('cat handled'));
		$lock = $skeleton->run('bin/console debug:config framework lock');
		$this->assertStringNotContainsString('redislock', $lock, "Symfony's own locks stay where they are");
	}

	/** Puts the recipe into Flex's cache, in the form in which symfony/recipes-contrib serves it. */
	private static function publish(string $cache): void
	{
		$manifest = json_decode(file_get_contents(self::RECIPE . '/manifest.json'), true, flags: JSON_THROW_ON_ERROR);
		$manifest['post-install-output'] = file(self::RECIPE . '/post-install.txt', FILE_IGNORE_NEW_LINES);
		$files = [];
		foreach (Finder::create()->files()->in(self::RECIPE)->depth('> 0') as $file) {
			$lines = explode("\n", $file->getContents());
			$files[$file->getRelativePathname()] = ['contents' => $lines, 'executable' => false];
		}
		$index = json_decode(file_get_contents("$cache/symfony-recipes-contrib-flex-main-index.json"), true)['body'];
		$recipe = ['manifest' => $manifest, 'files' => $files, 'ref' => sha1(serialize($files))];
		$places = ['{package_dotted}' => 'redislock.symfony', '{version}' => '2.0'];
		$responses = [
			'symfony/recipes-contrib/flex/main/index.json' =>
				['recipes' => ['redislock/symfony' => ['2.0']], 'branch' => 'main', 'is_contrib' => true] + $index,
			strtr($index['_links']['recipe_template'], $places) => ['manifests' => ['redislock/symfony' => $recipe]],
		];
		foreach ($responses as $address => $body) {
			$name = preg_replace('/[^a-z0-9.]/i', '-', $address);
			file_put_contents("$cache/$name", json_encode(['body' => $body, 'headers' => []]));
		}
	}
}
