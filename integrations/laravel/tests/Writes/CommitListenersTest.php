<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Closure;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Events\Dispatcher;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Checkpoint\CommitListeners;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\LostException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use Throwable;

/** A listener for TransactionCommitting runs only if the commit follows, as a wallet's cached balance needs. */
final class CommitListenersTest extends DatabaseTestCase
{
	private const WRITE = 'UPDATE counters SET n = n + 1 WHERE id = 1';

	private int $heard = 0;

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testItDoesNotHearOfARefusedCommit(string $kind): void
	{
		$this->listen($kind);
		$afterCommit = 0;
		$write = function () use (&$afterCommit): void {
			DB::update(self::WRITE);
			DB::afterCommit(function () use (&$afterCommit): void {
				$afterCommit++;
			});
		};
		$ways = [
			fn () => DB::transaction($write),
			fn () => [DB::beginTransaction(), $write(), DB::commit()],
			fn () => Fenced::once(uniqid(), $write),
			fn ($job) => $job->fencedTransaction($write),
		];
		foreach ($ways as $done => $way) {
			$this->assertInstanceOf(StaleFenceException::class, $this->failureOf(function ($job) use ($way): void {
				DB::table('counters')->count();
				$this->overtake();
				$way($job);
			}));
			$this->assertSame([0, false], [DB::transactionLevel(), DB::getPdo()->inTransaction()]);
			$this->database->pdo->exec('DELETE FROM redislock_fences');
			$this->assertNull($this->failureOf($way));
			$this->assertSame(array_fill(0, 3, $done + 1), [$this->heard, $afterCommit, $this->database->committed()]);
		}
	}

	#[TestWith(['pgsql', "SET lock_timeout = '50ms'"])]
	#[TestWith(['mysql', 'SET innodb_lock_wait_timeout = 1'])]
	public function testASuccessorWaitsWhileItRuns(string $kind, string $impatience): void
	{
		$this->listen($kind, function () use (&$problem): void {
			try {
				$this->overtake();
			} catch (PDOException $problem) {
				// Asserted below.
			}
		});
		$this->database->pdo->exec($impatience);
		$this->assertNull($this->failureOf(fn () => DB::transaction(fn () => DB::update(self::WRITE))));
		$this->assertMatchesRegularExpression('/lock (wait )?timeout/i', (string) $problem);
	}

	#[TestWith(['pgsql', "SET lock_timeout = '10s'"])]
	#[TestWith(['mysql', 'SET innodb_lock_wait_timeout = 10'])]
	public function testItCanWriteAlsoOnASecondConnectionToTheDatabase(string $kind, string $impatience): void
	{
		$this->listen($kind, function (): void {
			DB::transaction(fn () => DB::update(self::WRITE));
			DB::connection('second')->table('notes')->insert(['body' => 'audit']);
		});
		DB::connection('second')->unprepared($impatience);
		$this->assertNull($this->failureOf(fn () => DB::transaction(fn () => DB::update(self::WRITE))));
		$this->assertSame([2, ['audit']], [$this->database->committed(), $this->column('SELECT body FROM notes')]);
	}

	public function testALossStopsTheJobBeforeTheListenersOrAfterTheCommit(): void
	{
		$lose = static function ($job): void {
			Cache::lock('a')->forceRelease();
			rescue(fn () => $job->renewFence(), report: false);
		};
		$this->listen('sqlite', function () use (&$running, $lose): void {
			$lose($running);
			DB::update(self::WRITE);
		});
		$before = fn ($job) => DB::transaction(fn () => [DB::update(self::WRITE), $lose($job)]);
		$this->assertInstanceOf(LostException::class, $this->failureOf($before));
		$this->assertSame([0, 0], [$this->heard, $this->database->committed()]);

		$this->assertInstanceOf(LostException::class, $this->failureOf(function ($job) use (&$running): void {
			$running = $job;
			DB::transaction(fn () => DB::update(self::WRITE));
			DB::update(self::WRITE);
		}));
		$this->assertSame([1, 2], [$this->heard, $this->database->committed()]);
	}

	public function testListenersOfEarlierPackagesComeAfterTheCheckAndKeepTheirOrder(): void
	{
		$this->useDatabase('sqlite');
		[$events, $order] = [new Dispatcher(), new \ArrayObject()];
		$events->listen(TransactionCommitting::class, fn () => $order->append('first'));
		$events->listen(TransactionCommitting::class, fn () => $order->append('second'));
		CommitListeners::precede($events, fn () => $order->append('check'));
		$events->dispatch(new TransactionCommitting(DB::connection()));
		$this->assertSame(['check', 'first', 'second'], $order->getArrayCopy());
	}

	private function listen(string $kind, ?Closure $then = null): void
	{
		$this->useDatabase($kind);
		Event::listen(TransactionCommitting::class, function () use ($then): void {
			$this->heard++;
			$then?->__invoke();
		});
	}

	private function overtake(): void
	{
		(new FenceGuard($this->database->pdo))->claim('a', FenceGuard::MAX_FENCE);
	}

	private function failureOf(Closure $work): ?Throwable
	{
		try {
			$this->runSynchronously($work, [Fenced::writes('a')->fenceWrites(['main', 'second'])]);
			return null;
		} catch (Throwable $problem) {
			return $problem;
		}
	}
}
