<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Config;

use App\Jobs\ScriptedJob;
use DateInterval;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Str;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;

/** A value of a job or a setting works in each form that Laravel takes. Above all, env() gives numbers as strings. */
final class ValueFormsTest extends ContendedQueueTestCase
{
	#[DataProvider('queues')]
	public function testPropertiesOfAJob(string $queue): void
	{
		$this->useQueue($queue);
		$forms = [
			'timeout' => ['60', ' 60', '6e1', 60.0, '0', '-1', '', false],
			'retryUntil' => [(string) (time() + 900), time() + 900.5, now()->addHour(), '2999-01-01', '', false],
			'tries' => ['3'],
			'backoff' => ['1,5', ['1', '5']],
			'uniqueFor' => ['60', 60.0, false],
			'uniqueId' => [7, Str::of('7')],
			'delay' => ['0', 0.0, now(), new DateInterval('PT0S')],
			'name' => [7, Str::of('Report')],
		];
		foreach ($forms as $property => $values) {
			foreach ($values as $value) {
				$this->assertRuns([$property => $value]);
			}
		}
	}

	public function testATimeoutFromTheEnvironmentSetsALeaseThatCannotRenew(): void
	{
		$this->app['env'] = 'local';
		config(['cache.stores.laptop.driver' => 'array']);
		$this->freezeTime();
		$job = new LooseJob(fn ($job) => $job->fenceRemaining(), [(new Fenced('a'))->onStore('laptop')]);
		$job->timeout = '600';
		dispatch($job);
		$this->runJobs();
		$this->assertEqualsWithDelta(601, ScriptedJob::$result, 60);
	}

	#[TestWith(['queue.connections.database.retry_after', '90'])]
	#[TestWith(['queue.connections.redis.retry_after', null])]
	#[TestWith(['cache.prefix', 7])]
	#[TestWith(['cache.prefix', false])]
	#[TestWith(['cache.stores.*.lock_connection', ''])]
	#[TestWith(['cache.stores.*.lock_connection', false])]
	#[TestWith(['database.redis.options.prefix', 7])]
	#[TestWith(['redislock.persistent', '0'])]
	#[TestWith(['redislock.persistent', ''])]
	#[TestWith(['redislock.fenced.release_after', ['1', '60']])]
	public function testSettings(string $name, mixed $value): void
	{
		config([str_replace('*', 'stock', $name) => $value, str_replace('*', 'redislock', $name) => $value]);
		app()->forgetInstance('redis');
		$this->useQueue(str_contains($name, '.database.') ? 'database' : 'redis');
		$this->assertRuns();
	}

	#[Group('since-12')]
	public function testEnumsAsNamesOfConnections(): void
	{
		config([
			'cache.stores.stock.lock_connection' => LooseName::Redis,
			'cache.stores.redislock.lock_connection' => LooseName::Redis,
			'queue.connections.database.connection' => LooseName::Database,
			'queue.batching.database' => LooseName::Database,
		]);
		$this->useQueue('database');
		$this->assertRuns();
	}

	public function testATenantsIdAsThePrefix(): void
	{
		Cache::store('stock')->setPrefix(7);
		$this->store()->setPrefix(7);
		$this->assertTrue(Cache::lock($this->id, 60)->get());
		$this->assertFalse(Cache::store('stock')->lock($this->id, 60)->get());
	}

	#[DataProvider('queues')]
	public function testANumberAsTheNameOfAQueue(string $queue): void
	{
		$this->useQueue($queue);
		config(["queue.connections.$queue.queue" => 7]);
		$this->assertRuns();
		dispatch($job = new LooseJob(fn () => null, []));
		Artisan::call('queue:clear', ['--force' => true]);
		$this->assertFree(self::uniqueName($job));
	}

	/** The first run is the control: Laravel's own driver, and no middleware. */
	private function assertRuns(array $properties = []): void
	{
		foreach ([[], [Fenced::writes('a')], [(new Fenced('a'))->dontRelease()]] as $run => $middleware) {
			config(['cache.default' => $middleware === [] ? 'stock' : 'redislock']);
			app()->forgetInstance('cache.store');
			$job = new LooseJob(fn () => DB::table('job_batches')->delete(), $middleware);
			foreach ($properties as $name => $value) {
				$job->$name = $value;
			}
			ScriptedJob::$result = null;
			dispatch($job);
			$this->runJobs(1, (string) config("queue.connections.$this->queue.queue"));
			$error = substr((string) strstr((string) @file_get_contents(env('TEST_LOG')), '.ERROR'), 0, 300);
			$seen = [ScriptedJob::$result, $this->jobsInQueue(), $error];
			$this->assertSame([0, 0, ''], $seen, "run $run with " . json_encode($properties));
		}
	}
}

#[\AllowDynamicProperties]
final class LooseJob extends ScriptedJob implements ShouldBeUnique
{
	public $uniqueId;

	public $name;

	public function displayName(): mixed
	{
		return $this->name ?? 'LooseJob';
	}
}

enum LooseName: string
{
	case Redis = 'default';
	case Database = 'pgsql';
}
