<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Unique;

use App\Jobs\ScriptedJob;
use App\Models\Note;
use Closure;
use Illuminate\Bus\UniqueLock;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldBeUniqueUntilProcessing;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RuntimeException;

/** Laravel takes no lock for a unique job in a chain, a batch or dispatchSync(), and deletes one all the same. */
final class JobWithoutUniqueLockTest extends QueueTestCase
{
	private int $failures = 0;

	protected function setUp(): void
	{
		parent::setUp();
		DB::statement('CREATE TABLE notes (id int)');
		Event::listen(JobFailed::class, fn () => $this->failures++);
	}

	private function work(): void
	{
		$this->workNextJob('redis', $this->id, new WorkerOptions(sleep: 0));
	}

	private static function job(?Closure $work = null, mixed $data = null): ScriptedUniqueJob
	{
		return new ScriptedUniqueJob($work ?? fn () => null, [], $data);
	}

	private static function missingModel(): Note
	{
		return (new Note())->newFromBuilder(['id' => 1]);
	}

	public function testTheQueuedCopyKeepsItsLock(): void
	{
		DB::statement('CREATE TABLE job_batches (id text, name text, total_jobs int, pending_jobs int, failed_jobs int,
			failed_job_ids text, options text, cancelled_at int, created_at int, finished_at int)');
		config(['queue.batching' => ['database' => 'pgsql', 'table' => 'job_batches']]);
		$ways = [
			'chain' => fn ($job) => Bus::chain([$job])->dispatch(),
			'batch' => fn ($job) => Bus::batch([$job])->dispatch(),
			'sync' => fn ($job) => rescue(fn () => dispatch_sync($job), report: false),
		];
		$runs = 0;
		$work = function ($job) use (&$runs) {
			$runs++;
			match ($job->data) {
				'throws' => throw new RuntimeException('thrown'),
				'fails' => $job->fail(),
				'returns' => null,
			};
		};
		foreach ([ScriptedUniqueJob::class, ScriptedUntilProcessingJob::class] as $class) {
			dispatch($copy = new $class($work, [], 'returns'))->onQueue("$this->id-later");
			$owner = $this->assertLocked($name = self::uniqueName($copy));
			foreach ($ways as $way => $dispatch) {
				foreach (['returns', 'throws', 'fails', self::missingModel()] as $end) {
					$dispatch(new $class($work, [], $end));
					$this->work();
					$this->assertSame($owner, $this->redis()->get($this->key($name)), "$class, $way, $end");
				}
			}
			$this->workNextJob('redis', "$this->id-later", new WorkerOptions(sleep: 0));
			$this->assertFree($name);
		}
		$this->assertSame([20, 0], [$runs, $this->jobsInQueue()]);
		$this->assertGreaterThanOrEqual(18, $this->failures);
	}

	public function testAJobKeepsItsLockThroughTheJobsThatItRuns(): void
	{
		$name = self::uniqueName(self::job());
		$held = [];
		dispatch(self::job(function () use ($name, &$held) {
			// The last two inherit the name of the lock in Laravel's context.
			$missing = self::missingModel();
			foreach ([self::job(), self::job(null, $missing), new ScriptedJob(fn () => null, [], $missing)] as $job) {
				rescue(fn () => dispatch_sync($job), report: false);
				$held[] = $this->redis()->exists($this->key($name));
			}
		}));
		$this->work();
		$this->assertSame([1, 1, 1], $held);
		$this->assertFree($name);
	}

	public function testAJobThatFailsWhileItRunsAnotherFreesItsLock(): void
	{
		$name = self::uniqueName(self::job());
		$held = null;
		dispatch(self::job(function ($outer) use ($name, &$held) {
			dispatch_sync(self::job(function () use ($outer, $name, &$held) {
				// As the worker does at a timeout.
				$outer->fail();
				$held = $this->redis()->exists($this->key($name));
			}));
		}));
		$this->work();
		$this->assertSame(0, $held);
	}

	public function testAJobWithoutALockCanForceOne(): void
	{
		$name = self::uniqueName(self::job());
		foreach ([fn () => Cache::lock($name)->forceRelease(), app(UniqueLock::class)->release(...)] as $force) {
			dispatch(self::job())->delay(1000);
			$this->assertLocked($name);
			dispatch_sync(self::job($force));
			$this->assertFree($name);
		}
	}

	public function testAJobThatTookALockFreesItWithoutItsModel(): void
	{
		foreach (['redislock', 'stock'] as $store) {
			config(['cache.default' => $store]);
			$this->app->forgetInstance('cache.store');
			dispatch($job = self::job(null, self::missingModel()));
			$this->assertSame(1, $this->redis()->exists($this->key(self::uniqueName($job))));
			config(["cache.stores.$store.driver" => 'redislock']);
			Cache::forgetDriver($store);
			$this->work();
			$this->assertFree(self::uniqueName($job));
		}
	}

	public function testAJobWhoseLockWasForgottenFreesIt(): void
	{
		$this->assertTrue(app(UniqueLock::class)->acquire($job = self::job()));
		for ($number = 0; $number < 1000; $number++) {
			Cache::lock("laravel_unique_job:$number", 60)->get();
		}
		dispatch_sync($job);
		$this->assertFree(self::uniqueName($job));
	}

	public function testASynchronousJobFreesItsLockIfItsIdWasAnotherAtTheCommit(): void
	{
		DB::insert('INSERT INTO notes VALUES (1)');
		$name = self::uniqueName($job = new UniqueByModelJob(fn () => null, [], $note = Note::first()));
		DB::beginTransaction();
		dispatch($job)->onConnection('sync')->afterCommit();
		$this->assertLocked($name);
		$note->draft = 'not saved';
		DB::commit();
		$this->assertFree($name);
	}

	public function testAJobOfAnOutboxFreesTheLockThatAnotherProcessTook(): void
	{
		$name = self::uniqueName($job = self::job());
		$this->redis()->setex($this->key($name), 600, 'the request');
		Queue::push($job);
		$this->work();
		$this->assertFree($name);
	}

	public function testAJobThatTookItsLockInAnotherProcessFreesIt(): void
	{
		$this->assertTrue(app(UniqueLock::class)->acquire($job = new \App\Jobs\UniqueJob('a')));
		// What the queue driver "background" does.
		$push = fn () => Queue::connection('sync')->push($job);
		$code = serialize(new \Laravel\SerializableClosure\SerializableClosure(Closure::bind($push, null, null)));
		$process = $this->artisanProcess('invoke-serialized-closure', $code);
		$this->assertSame(0, $process->wait(), $process->output());
		$this->assertHeard('begun', 'a');
		$this->assertFree(self::uniqueName($job));
	}

	#[Group('since-12')]
	public function testTheApplicationsRollbackCallbackFreesOnlyALockOfItsOwnDispatch(): void
	{
		$name = self::uniqueName(self::job());
		$rollBack = static function (ScriptedUniqueJob $job): void {
			DB::beginTransaction();
			DB::afterRollBack(static fn () => (new UniqueLock(Cache::store()))->release(self::job()));
			// Laravel runs no rollback callback of a savepoint that has ended.
			DB::transaction(static function () use ($job): void {
				dispatch($job)->afterCommit();
			});
			DB::rollBack();
		};
		$rollBack($stillReferenced = self::job());
		$this->assertFree($name);

		unset($stillReferenced);
		dispatch(self::job());
		$rollBack(self::job());
		$this->assertLocked($name);
	}

	#[Group('since-12')]
	public function testARolledBackSavepointLeavesTheLockOfAJobThatAwaitsTheOuterCommit(): void
	{
		DB::beginTransaction();
		dispatch(self::job())->afterCommit();
		DB::beginTransaction();
		Bus::chain([self::job()->afterCommit()])->dispatch();
		DB::rollBack();
		DB::commit();
		$this->assertLocked(self::uniqueName(self::job()));
	}

	#[Group('since-12')]
	public function testARollbackFreesOnlyTheLockOfItsOwnJob(): void
	{
		$name = self::uniqueName(self::job());
		foreach (['redis', 'sync'] as $connection) {
			DB::beginTransaction();
			dispatch(self::job())->onConnection($connection)->afterCommit();
			$this->assertLocked($name);
			DB::rollBack();
			$this->assertFree($name);

			dispatch(self::job());
			DB::beginTransaction();
			Bus::chain([self::job()->onConnection($connection)->afterCommit()])->dispatch();
			DB::rollBack();
			$this->assertLocked($name);
			$this->work();
		}
	}
}

class ScriptedUniqueJob extends ScriptedJob implements ShouldBeUnique
{
}

class UniqueByModelJob extends ScriptedUniqueJob
{
	public function uniqueId(): string
	{
		return $this->data->toJson();
	}
}

class ScriptedUntilProcessingJob extends ScriptedJob implements ShouldBeUniqueUntilProcessing
{
}
