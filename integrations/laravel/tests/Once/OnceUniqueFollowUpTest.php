<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use App\Jobs\UniqueJob;
use App\Jobs\UniqueUntilProcessingJob;
use Closure;
use DomainException;
use Illuminate\Bus\UniqueLock;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;

/** A unique job that a once() callback dispatches is queued once, also if an earlier attempt did not commit. */
final class OnceUniqueFollowUpTest extends RunTestCase
{
	public static function setUps(): iterable
	{
		yield ['pgsql', 'stock', 'database', false];
		yield ['mysql', 'stock', 'database', true];
		yield ['sqlite', 'stock', 'redis', true];
		yield ['sqlite', 'file', 'database', false];
		yield ['sqlite', 'database', 'database', false];
		yield ['sqlite', 'redislock', 'database', false];
		yield ['sqlite', 'redislock', 'redis', true];
	}

	#[DataProvider('setUps')]
	public function testARollbackFreesTheLock(string $kind, string $store, string $queue, bool $afterCommit): void
	{
		$this->prepare($kind, $store, $queue, $afterCommit);
		$surroundings = [
			static fn (Closure $dispatch) => $dispatch(),
			static fn (Closure $dispatch) => DB::transaction($dispatch),
			static fn (Closure $dispatch) => Once::run(uniqid(), $dispatch),
		];
		$count = 0;
		foreach ([UniqueJob::class, UniqueUntilProcessingJob::class] as $class) {
			foreach ($surroundings as $surround) {
				$id = (string) ++$count;
				$dispatch = static fn () => $surround(static fn () => $class::dispatch($id) && $class::dispatch($id));
				$fails = static fn () => Once::run($id, static fn () => [$dispatch(), throw new DomainException()]);
				$this->assertThrows($fails, DomainException::class);
				$this->assertSame([$count - 1, false], [Queue::size(), self::isLocked(new $class($id))]);
				Once::run($id, $dispatch);
				$this->assertSame([$count, true], [Queue::size(), self::isLocked(new $class($id))]);
			}
		}
	}

	#[DataProvider('setUps')]
	public function testTheRetryDispatchesAfterTheCallersRollback(string $kind, string $store, ...$queue): void
	{
		$this->prepare($kind, $store, ...$queue);
		$once = static fn () => Once::run('a', static fn () => UniqueJob::dispatch('receipt'));
		$fails = static fn () => DB::transaction(static fn () => [$once(), throw new DomainException()]);
		$this->assertThrows($fails, DomainException::class);
		DB::transaction($once);
		$this->assertSame(1, Queue::size());
	}

	#[TestWith(['pgsql', 'database', false])]
	#[TestWith(['mysql', 'database', true])]
	#[TestWith(['sqlite', 'redis', true])]
	public function testOnlyTheRetryDispatchesAfterAKill(string $kind, string $queue, bool $afterCommit): void
	{
		$this->prepare($kind, 'redislock', $queue, $afterCommit);
		$settings = var_export(config()->getMany(['database', 'cache', 'queue']), true);
		$worker = $this->phpProcess('-r', Process::EVALUATE, "config($settings);" . <<<'PHP'
			RedisLock\Laravel\Once::run('a', function () {
				App\Jobs\UniqueJob::dispatch('receipt');
				posix_kill(getmypid(), SIGKILL);
			});
			PHP);
		$this->assertSame(-SIGKILL, $worker->wait(), $worker->output());
		$dispatch = static fn () => UniqueJob::dispatch('receipt') && UniqueJob::dispatch('receipt');
		// For all that another ID knows, the first callback is still running.
		Once::run('b', $dispatch);
		$this->assertSame(0, Queue::size());
		Once::run('a', $dispatch);
		$this->assertSame([1, true], [Queue::size(), self::isLocked(new UniqueJob('receipt'))]);
	}

	public function testARejectedCommitFreesTheLock(): void
	{
		$this->prepare('pgsql', 'stock', 'database', false);
		$stale = fn () => Fenced::once('a', fn () => UniqueJob::dispatch('receipt') && $this->overtake());
		$this->assertThrows(static fn () => self::fenced($stale), LostException::class);
		$this->assertSame([0, false], [Queue::size(), self::isLocked(new UniqueJob('receipt'))]);
	}

	#[TestWith(['stock'])]
	#[TestWith(['redislock'])]
	public function testAJobThatIsQueuedKeepsItsLock(string $store): void
	{
		$this->prepare('sqlite', $store, 'database', false);
		UniqueJob::dispatch('another dispatch has it');
		UniqueJob::dispatch('a push takes none');
		$callbacks = [
			'another dispatch has it' => static fn ($job) => dispatch($job),
			'a push takes none' => static fn ($job) => Queue::push($job),
			'Redis has the job' => static fn ($job) => dispatch($job)->onConnection('redis'),
			'it was taken again' => static function ($job): void {
				dispatch($job);
				Cache::lock(UniqueLock::getKey($job))->forceRelease();
				Cache::lock(UniqueLock::getKey($job), 600)->get();
			},
		];
		foreach ($callbacks as $id => $callback) {
			$job = new UniqueJob($id);
			$fails = static fn () =>
				Once::run($id, static fn () => [(bool) $callback($job), throw new DomainException()]);
			$this->assertThrows($fails, DomainException::class);
			$this->assertTrue(self::isLocked($job), $id);
			Once::run($id, static fn () => UniqueJob::dispatch($id)->onConnection($job->connection));
			$this->assertSame(2, Queue::size(), $id);
			$this->assertSame($id === 'Redis has the job' ? 1 : 0, Queue::connection('redis')->size(), $id);
			Queue::connection('redis')->clear($this->id);
		}

		$this->assertThrows(static fn () => Once::run('committed', static function (): void {
			UniqueJob::dispatch('committed');
			DB::afterCommit(static fn () => throw new DomainException());
		}), DomainException::class);
		$this->assertSame([3, true], [Queue::size(), self::isLocked(new UniqueJob('committed'))]);
	}

	#[Group('since-13')]
	public function testAJobThatARouteHasSentToAnotherQueueKeepsItsLock(): void
	{
		$this->prepare('sqlite', 'redislock', 'database', false);
		Queue::route(UniqueJob::class, "$this->id-mail", 'redis');
		$fails = static fn () =>
			Once::run('a', static fn () => UniqueJob::dispatch('a') && throw new DomainException());
		$this->assertThrows($fails, DomainException::class);
		Once::run('a', static fn () => UniqueJob::dispatch('a'));
		$this->assertSame(1, Queue::connection('redis')->size("$this->id-mail"));
	}

	private function prepare(string $kind, string $store, string $queue, bool $afterCommit): void
	{
		$this->useDatabase($kind);
		config([
			'cache.default' => $store,
			'cache.stores.file' => ['driver' => 'file', 'path' => "$_SERVER[TEST_WORK]/$this->id"],
			'queue.default' => $queue,
			"queue.connections.$queue.after_commit" => $afterCommit,
		]);
		$this->app->forgetInstance('cache.store');
	}

	private static function isLocked(object $job): bool
	{
		return !Cache::lock(UniqueLock::getKey($job), 600)->get(static fn () => true);
	}
}
