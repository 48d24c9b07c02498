<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Config;

use Illuminate\Support\Facades\Cache;
use InvalidArgumentException;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Doctor\SettingsCheck;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;

/** Values as people type them. */
final class SettingsTest extends ApplicationTestCase
{
	/** @var array<string, string> */
	private array $variables = [];

	protected function environment(): array
	{
		return $this->variables + parent::environment();
	}

	public function testTheTableOfDurations(): void
	{
		$table = require __DIR__ . '/../../../../tests/php/include/durations.inc';
		foreach (Settings::DURATIONS as $name => [, $least, $most]) {
			$default = $name === 'fenced.grace' ? INF : config("redislock.$name");
			$read = fn (string $text) => $this->read($name, $text, fn () => Settings::seconds($name));
			foreach ($table['accepted'] as [$text, $seconds]) {
				$this->assertSame($seconds >= $least && $seconds <= $most ? $seconds : 'refused', $read($text), $name);
			}
			foreach ($table['empty'] as $text) {
				$this->assertSame($default === null ? null : (float) $default, $read($text), $name);
			}
			foreach ($table['refused'] as $text) {
				$this->assertSame('refused', $read($text), "$name: $text");
			}
		}
		$read = fn (mixed $delays) => $this->read('fenced.release_after', $delays, Settings::releaseAfter(...));
		$this->assertSame(
			[[2, 300], [1, 60], 'refused', 'refused', 'refused'],
			array_map($read, [['1500ms', '5m'], ['', null], ['5m', '1m'], ['1x', 5], 5]),
		);
	}

	public function testTheVariableForever(): void
	{
		$leases = ['7d' => 7, '48h' => 2, '259200' => 3, '' => 1, 'null' => 1, '86,400' => null];
		foreach ($leases as $text => $days) {
			$this->variables = ['REDISLOCK_FOREVER' => (string) $text];
			$this->refreshApplication();
			$this->assertNull(Cache::get('page'), 'the cache works whatever the value is');
			$lease = fn () => (int) round(tap(Cache::lock("lock $text"))->get()->remaining() / 86400);
			$this->assertSame($days, rescue($lease, report: false), (string) $text);
		}
	}

	/** A tenant or a test can change them between two jobs. */
	public function testFencedReadsItsSettingsForEachJob(): void
	{
		$run = fn () => (new Fenced('a'))->handle(new \stdClass(), fn () => $this->redis()->ttl($this->key('a')));
		foreach ([1000, 2000] as $lease) {
			config(['redislock.fenced.lease' => $lease]);
			$this->assertEqualsWithDelta($lease, $run(), 100);
		}
		foreach (['fenced.lease', 'fenced.wait', 'fenced.grace', 'forever'] as $name) {
			$valid = config("redislock.$name");
			$this->assertSame('refused', $this->read($name, 'soon', $run), $name);
			config(["redislock.$name" => $valid]);
		}

		($holder = Cache::lock('a', 600))->get();
		config(['redislock.fenced.wait' => 60]);
		$this->assertTrue(Support\WaitObserver::watch($run, $holder->release(...)));
	}

	public function testDoctorNamesEachInvalidSetting(): void
	{
		$this->variables = ['REDISLOCK_TASK_LEASE' => '30x', 'REDISLOCK_FENCE_BY_PREFIX' => 'always'];
		foreach ([[], ['REDISLOCK_STORE' => 'array']] as $more) {
			$this->variables += $more;
			$doctor = $this->artisanProcess('redislock', 'doctor');
			$this->assertSame(1, $doctor->wait(), $doctor->output());
			$this->assertMatchesRegularExpression('/problem +setting-invalid .*task_lease.*"30x"/', $doctor->output());
			$this->assertStringContainsString('redislock.fence_by_prefix must be', $doctor->output());
		}
		$this->assertStringContainsString('"array" cannot create this lock', $doctor->output());
	}

	public function testDoctorSaysWhenAnEmptyAddressMeansLocalhost(): void
	{
		$findings = fn () => array_column(SettingsCheck::findings($this->app->make(LockStores::class)), 'id');
		$this->assertSame([], $findings());
		config(['cache.stores.redislock.servers' => '']);
		Cache::forgetDriver();
		$this->assertSame(['setting-localhost'], $findings());
		$remedy = SettingsCheck::findings($this->app->make(LockStores::class))[0]->remedy;
		$this->assertStringContainsString('#servers-ignore-each-others-locks', $remedy);
		$this->assertTrue(Cache::lock('a', 100)->get());
		$this->assertSame(1, $this->redis()->exists($this->key('a')));
	}

	public function testTheToolGetsAnEmptyPrefix(): void
	{
		$code = 'config(["database.redis.options.prefix" => "", "cache.prefix" => ""]); app()->forgetInstance("redis");'
			. ' Cache::forgetDriver()->lock(getenv("TEST_QUEUE"), 100)->get();'
			. ' exit(Artisan::call("redislock", ["arguments" => ["inspect", "--test", getenv("TEST_QUEUE")]]));';
		$process = $this->phpProcess('-r', Support\Process::EVALUATE, $code);
		$this->assertSame(0, $process->wait(), $process->output());
		$this->assertSame(1, $this->redis()->del($this->id));
	}

	private function read(string $name, mixed $value, callable $reader): mixed
	{
		config(["redislock.$name" => $value]);
		try {
			return $reader();
		} catch (InvalidArgumentException $problem) {
			$this->assertStringContainsString("redislock.$name ", $problem->getMessage());
			return 'refused';
		}
	}
}
