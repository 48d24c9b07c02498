<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Doctor;

use Illuminate\Console\Scheduling\CacheEventMutex;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Support\Facades\Cache;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Doctor\CacheCheck;
use RedisLock\Laravel\Doctor\Findings;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\Laravel\Tests\Support\Process;

/** What `artisan redislock doctor` finds in the application. */
final class DoctorTest extends ApplicationTestCase
{
	/** A hint does not make doctor fail, even with --strict. */
	#[TestWith(['[]', ':memory:', 'hint fence-table-missing'])]
	#[TestWith(['["empty"]', ':memory:', 'problem fence-table-missing'])]
	#[TestWith(['[]', '/missing/database', 'hint fence-table-unreachable'])]
	#[TestWith(['["empty"]', '/missing/database', 'problem fence-table-unreachable'])]
	public function testOnlyAListedConnectionMustHaveTheTable(string $listed, string $database, string $expected): void
	{
		$doctor = $this->phpProcess('-r', Process::EVALUATE, <<<CODE
			config(['database.connections.empty' => ['driver' => 'sqlite', 'database' => '$database']]);
			config(['database.default' => 'empty', 'redislock.fence_connections' => $listed]);
			exit(Artisan::call('redislock', ['arguments' => ['doctor', '--json']]));
			CODE);
		$this->assertSame($listed === '[]' ? 0 : 1, $doctor->wait(), $doctor->output());
		$finding = collect(json_decode($doctor->output(), true)['findings'])->where('node', 'database empty')->sole();
		$this->assertSame($expected, "$finding[severity] $finding[id]");
	}

	public static function crashes(): iterable
	{
		$throws = 'fn () => throw new Error("broken")';
		yield ['the tasks', "app()->bind(Illuminate\\Console\\Scheduling\\Schedule::class, $throws);"];
		yield ['the binding of RedisLock\Client', "app()->bind(RedisLock\\Client::class, $throws);"];
		yield ['the cache stores', 'config(["cache.stores.a" => ["driver" => "redis", "connection" => (object) []]]);'];
		yield ['the fence tables', 'config(["redislock.fence_connections" => [(object) []]]);'];
	}

	#[DataProvider('crashes')]
	public function testACheckThatCrashesIsAFindingAndHidesNoOther(string $subject, string $cause): void
	{
		$doctor = $this->phpProcess('-r', Process::EVALUATE, <<<CODE
			config(['redislock.task_lease' => 30, 'redislock.misspelled' => 1]);
			$cause
			Artisan::call('redislock', ['arguments' => ['doctor', '--json']]);
			CODE);
		$doctor->wait();
		$this->assertJson($doctor->output());
		$findings = collect(json_decode($doctor->output(), true)['findings']);
		$crash = $findings->where('id', 'not-checked')->where('severity', 'warning')->sole();
		$this->assertStringStartsWith("The check of $subject has crashed with ", $crash['what']);
		$this->assertContains('setting-ignored', $findings->pluck('id'));
	}

	public function testAQuorumIsAListOfDsnsWhateverTheyContain(): void
	{
		$three = ['redis://a', 'redis://b', 'unix:///c'];
		foreach ([$three, implode(',', $three), implode(', ', $three) . ','] as $servers) {
			$this->assertTrue(Settings::isQuorum($servers));
		}
		$odd = 'redis://a?password=x://y://z';
		foreach ([null, '', 'redis://a,', 'redis://a?seed=b&seed=c', $odd, [$odd], ['redis://a', '', ' ']] as $one) {
			$this->assertFalse(Settings::isQuorum($one));
		}
	}

	public function testACacheThatSharesTheDatabaseOfTheLocks(): void
	{
		$ours = ['driver' => 'redislock', 'connection' => 'cache'];
		$cacheDsn = (clone $this->store())->setLockConnection('cache')->clientArguments()[0];
		$cases = [
			'apart' => [false, [$ours + ['lock_connection' => 'default']]],
			'no lock_connection' => [true, [$ours]],
			'another store' => [true, [$ours + ['lock_connection' => 'default'], ['driver' => 'redis']]],
			"Laravel's driver, apart" => [false, [['driver' => 'redis', 'lock_connection' => 'default'] + $ours]],
			"Laravel's driver" => [true, [['driver' => 'redis'] + $ours]],
			'a store that Fenced does not use' =>
				[false, [$ours + ['servers' => 'redis://127.0.0.1:1/1'], ['driver' => 'redis'] + $ours]],
			'servers elsewhere' => [false, [$ours + ['servers' => 'redis://127.0.0.1:1/1']]],
			'servers in the same place' => [true, [$ours + ['servers' => $cacheDsn]]],
		];
		foreach ($cases as $case => [$isShared, $stores]) {
			config(['cache.stores' => array_combine(array_slice(['redislock', 'second'], 0, count($stores)), $stores)]);
			Cache::forgetDriver('redislock');
			$this->assertSame($isShared ? ['cache-shares-database'] : [], $this->hints(), $case);
		}
	}

	public function testADefaultStoreThatIgnoresCacheStore(): void
	{
		$hints = function (string $variable, string $default, ?string $store = null): array {
			config(['cache.default' => $default, 'redislock.store' => $store]);
			$before = $_SERVER;
			$_SERVER['CACHE_STORE'] = $variable;
			try {
				return $this->hints();
			} finally {
				$_SERVER = $before;
			}
		};
		$this->assertSame([], $hints('array', 'array'));
		$this->assertSame(['cache-driver'], $hints('redislock', 'array'));
		$this->assertSame([], $hints('redislock', 'array', 'redislock'), 'the default store is kept on purpose');
		$this->assertSame([], $hints('redislock', 'redislock'));
	}

	public static function remedies(): iterable
	{
		$stop = 'the requests, let your unique jobs finish, and stop all workers '
			. '(see docs/laravel/rollouts.md#moving-the-locks). Then ';
		$store = 'cache.stores.redislock.';
		$connection = 'database.redis.default.';
		$lease = ['redislock.task_lease' => 30];
		$replicas = 'has more replicas than the option asks for, ';
		yield 'a prefix, which sessions share' => [['redislock.prefix' => 'locks:'], 'Remove it.'];
		yield 'servers' => [['redislock.servers' => 'redis://locks'], "{$stop}move it"];
		yield 'a store' => [['redislock.fenced.store' => 'other'], "{$stop}set redislock.store"];
		yield 'a shared database' => [["{$store}lock_connection" => 'cache'], 'move only the cache'];
		yield 'task_lease, another store' => [$lease + ['cache.default' => 'array'], "{$stop}set CACHE_STORE"];
		yield "task_lease, Laravel's driver with servers" =>
			[$lease + ['cache.default' => 'stock', 'cache.stores.stock.servers' => 'redis://locks'], "{$stop}set"];
		yield 'task_lease, a login' => [$lease + ['redislock.login' => 'time'], 'Remove redislock.login if'];
		yield 'fence_by_prefix' => [["{$store}fence_by_prefix" => true], 'no longer find its earlier IDs'];
		yield 'fence_connections' => [["{$store}fence_connections" => ['other']], 'along with the default connection'];
		yield 'a misspelled setting' => [['redislock.fence_by_prefx' => true], 'laravel/reference.md#settings'];
		yield 'replicas' => [['redislock.replicas' => 1], "{$replicas}move it"];
		yield 'replicas, the cache' => [['database.redis.cache.replicas' => 1], "{$replicas}move it"];
		yield 'replicas, servers' =>
			[["{$connection}replicas" => 1, "{$store}servers" => 'redis://locks'], "{$replicas}add it"];
		yield 'a TLS option' =>
			[["{$connection}scheme" => 'tls', "{$connection}ssl" => ['ciphers' => 'AES256-SHA']], 'to a copy of'];
	}

	/** Each of these changes can cause two holders, repeated work or an outage if it is made without preparation. */
	#[DataProvider('remedies')]
	public function testARemedyIsSafeInARunningApplication(array $config, string $expected): void
	{
		$this->useEnvironment('production');
		config(['cache.stores.dead' => null, ...$config]);
		Cache::forgetDriver('redislock');
		$this->assertStringContainsString($expected, $this->remediesOfDoctor());
	}

	public function testTaskLeaseOnlyNeedsAnotherDriverForARedisStore(): void
	{
		$this->useEnvironment('production');
		config(['cache.stores.dead' => null, 'redislock.task_lease' => 30, 'cache.default' => 'stock']);
		$remedies = $this->remediesOfDoctor();
		$this->assertStringContainsString('Set its driver to "redislock" in config/cache.php', $remedies);
		$this->assertStringNotContainsString('stop all workers', $remedies);
		config(['cache.stores.stock.driver' => 'redislock']);
		Cache::forgetDriver('stock');
		$this->assertStringNotContainsString('task_lease', $this->remediesOfDoctor());
	}

	public function testTheRemediesForATaskKeepItsLockAndItsUser(): void
	{
		$this->useEnvironment('production');
		config(['redislock.task_lease' => 30]);
		$task = app(Schedule::class)->exec('true')->withoutOverlapping()->user('nobody')->runInBackground();
		$this->assertStringContainsString('Remove runInBackground() from the task', $this->remediesOfDoctor());
		$task->preventOverlapsUsing(new CacheEventMutex(app('cache')));
		$this->assertStringContainsString('#moving-the-locks). Then remove the', $this->remediesOfDoctor());
	}

	public function testTheOptionsOfArtisanAreAccepted(): void
	{
		$output = function (string $line): string {
			$tool = $this->artisanProcess('redislock', ...explode(' ', $line));
			$this->assertContains($tool->wait(), [0, 1], $tool->output());
			return $tool->output();
		};
		$report = $output('--no-interaction doctor -n --env local --ansi -vv');
		$this->assertMatchesRegularExpression('/\e\[[\d;]+mfine /', $report);
		$this->assertSame('', $output('doctor --quiet --no-ansi --env=local'));
		$this->assertStringNotContainsString('unexpected argument', $output('ls -n 1 --no-interaction'));
		$this->assertSame("--no-interaction\n", $output("run --wait 20 $this->id echo --no-interaction"));
	}

	private function remediesOfDoctor(): string
	{
		return implode("\n", array_column($this->app->make(Findings::class)->all(), 'remedy'));
	}

	private function hints(): array
	{
		return array_column(CacheCheck::findings($this->app->make(LockStores::class)), 'id');
	}
}
