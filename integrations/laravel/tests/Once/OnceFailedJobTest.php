<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use App\Jobs\ScriptedJob;
use Closure;
use DomainException;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** A job that fails itself in a once() callback which is then rolled back. */
final class OnceFailedJobTest extends RunTestCase
{
	#[TestWith(['pgsql', 'redis', 'database-uuids', 'main'])]
	#[TestWith(['mysql', 'database', 'database-uuids', 'main'])]
	#[TestWith(['sqlite', 'redis', 'database', 'main'])]
	#[TestWith(['sqlite', 'database', 'database', 'elsewhere'])]
	#[TestWith(['sqlite', 'database', 'database-uuids', 'elsewhere'])]
	#[TestWith(['sqlite', 'database', 'file', 'main'])]
	public function testTheJobIsListedOnce(string $kind, string $queue, string $driver, string $connection): void
	{
		$this->useDatabase($kind);
		$elsewhere = new CounterDatabase('sqlite');
		config([
			'queue.default' => $queue,
			'queue.failed' => ['driver' => $driver, 'database' => $connection, 'table' => 'failures'],
			'queue.failed.path' => "$_SERVER[TEST_WORK]/$this->id.json",
			'database.connections.elsewhere' => $elsewhere->settings(),
		]);
		DB::connection($connection)->getSchemaBuilder()->create('failures', static fn ($table) => [
			$table->id(),
			$table->text('uuid')->nullable(),
			...array_map($table->text(...), ['connection', 'queue', 'payload', 'exception', 'failed_at']),
		]);
		$this->collectReports();
		// queue:work adds this listener, but only to the first application of a process.
		Queue::failing(static fn (JobFailed $event) => app('queue.failer')
			->log($event->connectionName, $event->job->getQueue(), $event->job->getRawBody(), $event->exception));
		$surroundings = [
			'Fenced::once()' => static fn (Closure $work) => Fenced::once('a', $work),
			'a nested call' => static fn (Closure $work) => Once::run('a', static fn () => Once::run('b', $work)),
			'a transaction' => static fn (Closure $work) => DB::transaction(static fn () => Once::run('a', $work)),
			'a rollback by the caller' => static fn (Closure $work) => DB::transaction(static fn () => [
				Once::run('a', static fn () => rescue($work, report: false)),
				throw new DomainException('Roll back'),
			]),
			// PostgreSQL then refuses the statements of fail().
			'a failed query' => static fn (Closure $work) => Once::run('a', static fn () => $work(
				static fn () => rescue(static fn () => DB::table('missing')->count(), report: false),
			)),
			'a catch' => static fn (Closure $work) => rescue(static fn () => Once::run('a', $work)),
		];
		foreach ($surroundings as $name => $surround) {
			$failures = 0;
			$work = static fn (ScriptedJob $job) => $surround(static function (?Closure $then = null) use ($job): void {
				self::add();
				$then?->__invoke();
				$job->fail(new DomainException('The card was declined'));
				throw new DomainException('Roll back');
			});
			Queue::push(new ScriptedJob($work, [Fenced::writes('a')], failed: static function () use (&$failures) {
				$failures++;
			}));
			$this->workNextJob($queue, $this->id, new WorkerOptions(sleep: 0, maxTries: 3));

			$listed = app('queue.failer')->all();
			$this->assertSame([1, 0], [count($listed), Queue::size()], $name);
			$this->assertSame(1, $failures, $name);
			$this->assertStringContainsString('The card was declined', $listed[0]->exception);
			$this->assertCounters(0, 0);
			app('queue.failer')->flush();
		}
	}
}
