<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use Illuminate\Console\View\Components\Factory;
use Illuminate\Support\Env;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Support\Environment;

/**
 * Gives Fenced a Redis store if it has none. It only ever sets REDISLOCK_STORE, which Laravel's own locks ignore, and
 * only where no lock of ours can exist yet. Otherwise, running workers and new ones could hold the same lock.
 *
 * @internal
 */
final class StoreChoice
{
	private const VARIABLE = 'REDISLOCK_STORE';

	private readonly EnvFile $env;

	/** @param bool $hadTable the fence table is older than this installation, so fenced jobs may be running */
	public function __construct(
		private readonly LockStores $stores,
		private readonly Factory $output,
		private readonly bool $hadTable,
	) {
		$this->env = new EnvFile(app()->environmentFilePath());
	}

	public function make(): void
	{
		$current = config('redislock.store') ?: config('cache.default');
		$found = rescue(fn (): object => $this->stores->find(null), report: false);
		if ($found instanceof Store) {
			$this->output->info("Fenced keeps its locks in the cache store \"$current\".");
			return;
		}
		$name = self::candidate();
		$obstacle = $found === null ? "The cache store \"$current\" cannot be created." : $this->obstacle($name);
		if ($obstacle !== null) {
			$this->output->warn("No store was chosen for the locks. $obstacle");
			return;
		}
		if ($this->env->add(self::VARIABLE, (string) $name)) {
			$this->output->info(self::VARIABLE . "=$name was added to " . app()->environmentFile() . '. Set it on your '
				. "servers too, unless their default store is on Redis. Laravel's own locks stay in \"$current\".");
			if (Environment::isLocal()) {
				$this->output->info('Restart any running workers, because they do not see the locks in that store.');
			}
			$this->addToExample((string) $name);
			array_map($this->keepStoreOfTests(...), ['phpunit.xml', 'phpunit.dist.xml', 'phpunit.xml.dist']);
			$this->useIfEffective((string) $name);
		} else {
			$this->output->warn(app()->environmentFile() . ' is missing or cannot be changed, so set the environment '
				. 'variable ' . self::VARIABLE . "=$name yourself.");
		}
	}

	/** Lets doctor see the store only if the next process will. */
	private function useIfEffective(string $name): void
	{
		if (app()->configurationIsCached()) {
			$this->output->warn('The configuration is cached, so run "php artisan config:cache" again.');
		} elseif (Env::getRepository()->set(self::VARIABLE, $name)) {
			config(['redislock.store' => $name]);
		} else {
			// The repository refuses to replace a variable that it has not read from a file.
			$this->output->warn('The environment variable ' . self::VARIABLE . ' overrides that line, so unset it.');
		}
	}

	/** A new clone gets its .env from this file. */
	private function addToExample(string $name): void
	{
		$example = new EnvFile($path = base_path('.env.example'));
		if (!is_file($path) || $example->get(self::VARIABLE) !== null) {
			return;
		}
		if ($example->add(self::VARIABLE, $name)) {
			$this->output->info('The same line was added to .env.example.');
		} else {
			$this->output->warn('Add the same line to .env.example.');
		}
	}

	/** @return string|null null if there is no Redis store, or no obvious one */
	private static function candidate(): ?string
	{
		$names = array_keys(Settings::stores('redislock') ?: Settings::stores('redis'));
		return count($names) === 1 ? (string) $names[0] : (in_array('redis', $names, true) ? 'redis' : null);
	}

	/** @return string|null why the user has to choose, and how */
	private function obstacle(?string $name): ?string
	{
		$default = $this->env->get('CACHE_STORE') ?? $this->env->get('CACHE_DRIVER');
		return match (true) {
			(bool) config('redislock.store') => 'The setting redislock.store already names one.',
			Environment::isTest() => 'Tests do not need one.',
			Settings::isOn('fence_by_prefix') => 'With redislock.fence_by_prefix, once() would no longer find its '
				. 'earlier IDs in another store.',
			self::ignoresVariable() => "Set 'store' in config/redislock.php, which does not read it from .env.",
			$this->env->get(self::VARIABLE) !== null, isset(Settings::stores('redis', 'redislock')[$default ?? '']) =>
				app()->environmentFile() . ' already names one, but a cached configuration or an environment variable '
				. 'overrides it. If you cache your configuration, run "php artisan config:cache" again.',
			$name === null => 'Set ' . self::VARIABLE . ' to a store in config/cache.php whose driver is "redis".',
			// In this environment, Fenced also works on the default store.
			Environment::isLocal() && $this->hadTable => 'Your code may already hold locks in the '
				. 'default store. Stop your workers, and then set ' . self::VARIABLE . "=$name.",
			default => null,
		};
	}

	private static function ignoresVariable(): bool
	{
		$code = is_file(config_path('redislock.php')) ? php_strip_whitespace(config_path('redislock.php')) : '';
		return preg_match('/[\'"]store[\'"] ?=>/', $code) === 1 && !str_contains($code, self::VARIABLE);
	}

	/** Tests read .env too, and would otherwise take their locks in Redis instead of the array store. */
	private function keepStoreOfTests(string $file): void
	{
		$xml = is_file(base_path($file)) ? (string) file_get_contents(base_path($file)) : '';
		if ($xml === '' || str_contains($xml, self::VARIABLE)) {
			return;
		}
		$element = '<env name="' . self::VARIABLE . '" value=""/>';
		$changed = preg_replace('~(\R[ \t]*)?</php>~', "$1    $element$0", $xml, 1);
		if ($changed !== $xml && is_writable(base_path($file)) && file_put_contents(base_path($file), $changed)) {
			$this->output->info("$file now empties that variable, so your tests keep their cache store.");
		} else {
			$this->output->warn("Add $element to the <php> element of $file, or your tests will use Redis.");
		}
	}
}
