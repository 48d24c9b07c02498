<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Client;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Redis;

/** Fenced::run() in a handler or scheduled task whose bus has doctrine_transaction. */
#[Group('fence')]
final class RunInBusTransactionTest extends FenceTestCase
{
	private const SETTINGS = ['fenced' => true, 'page' => true, 'middleware' => ['doctrine_transaction']];

	private Shop $app;

	#[Group('scheduler')]
	public function testAScheduledTaskRuns(): void
	{
		$this->app = $this->shop('sqlite', self::SETTINGS);
		$this->app->console('messenger:consume scheduler_default --limit=1 --time-limit=60 --sleep=0.05 --no-reset');
		$this->assertSame([[1, 0], false], [$this->app->counters(), $this->isHeld()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheLockLastsUntilTheCommit(string $driver): void
	{
		$this->app = $this->shop($driver, self::SETTINGS);
		$seen = [];
		$twice = function () use (&$seen): void {
			$this->add();
			$this->add();
			$seen[] = [$this->isHeld(), $this->app->counters()[0]];
		};
		$this->app->dispatch(new Work($twice));
		$this->app->dispatch(new Work(fn () => [$this->app->dispatch(new Work($twice)), $twice()]));
		$this->app->queue(new Work($twice));
		$this->assertSame(['handled'], $this->app->consume());
		$this->assertSame([[true, 0], [true, 2], [true, 2], [true, 6]], $seen);
		$this->assertSame([[8, 0], false], [$this->app->counters(), $this->isHeld()]);
	}

	public function testTheBusFlushesWhatACallbackHasLeft(): void
	{
		$this->app = $this->shop('sqlite', self::SETTINGS);
		$add = fn () => $this->app->entities->find(Counter::class, 1)->n++;
		$this->app->dispatch(new Work(fn () => $this->app->service('fenced')->run('a', $add, flush: false)));
		$this->assertSame([[1, 0], false], [$this->app->counters(), $this->isHeld()]);
	}

	public function testALockThatIsLostWithoutARivalStillPassesToTheNextCall(): void
	{
		$this->app = $this->shop('sqlite', self::SETTINGS);
		$this->app->dispatch(new Work(function (): void {
			$lock = $this->app->service('fenced')->run('a', function (): MessageLock {
				$this->app->entities->find(Counter::class, 1)->n++;
				return current($this->app->service(Checkpoints::class)->locks());
			});
			Redis::shared()->command('FLUSHALL');
			$this->assertFalse($lock->renew());
			$this->add();
		}));
		$this->assertSame([[2, 0], false], [$this->app->counters(), $this->isHeld()]);
	}

	public function testALaterFailureRollsTheCallbackBack(): void
	{
		$this->app = $this->shop('sqlite', self::SETTINGS);
		$work = new Work(fn () => [$this->add(), throw new DomainException()]);
		$this->assertSame('DomainException', Shop::cause($this->failureOf(fn () => $this->app->dispatch($work))));
		$this->assertSame([[0, 0], false], [$this->app->counters(), $this->isHeld()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAnEarlierReadOfTheTransactionLosesNoUpdate(string $driver): void
	{
		$this->app = $this->shop($driver, self::SETTINGS);
		// The database's own check would refuse the race first.
		if ($driver === 'mysql' && $this->app->db->fetchOne("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'")) {
			$this->app->db->executeStatement('SET innodb_snapshot_isolation = OFF');
		}
		$work = new Work(function (): void {
			$this->app->entities->find(Counter::class, 1);
			($rival = $this->app->service(Client::class)->lock('a'))->acquire();
			$this->app->overtake();
			$this->app->other->exec('UPDATE counters SET n = 10 WHERE id = 1');
			$rival->release();
			$this->add();
		});
		// Only PostgreSQL lets a transaction see later commits by default.
		if ($driver === 'pgsql') {
			$this->app->dispatch($work);
		} else {
			$cause = Shop::cause($this->failureOf(fn () => $this->app->dispatch($work)));
			$this->assertSame($driver === 'mysql' ? 'OldSnapshotException' : 'PDOException', $cause);
		}
		$this->assertSame([$driver === 'pgsql' ? 11 : 10, 0], $this->app->counters());
	}

	public function testATransactionThatOutlastsTheBusIsStillRefused(): void
	{
		$this->app = $this->shop('sqlite', self::SETTINGS);
		$this->assertIsRefused(fn () => $this->app->db->transactional(
			fn () => $this->app->dispatch(new Work($this->add(...))),
		));
		$this->app = $this->shop('sqlite', ['fenced' => true]);
		$this->assertIsRefused(fn () => $this->app->dispatch(
			new Work(fn () => $this->app->db->transactional($this->add(...))),
		));
	}

	private function assertIsRefused(Closure $work): void
	{
		$this->assertStringContainsString('cannot start inside a transaction', $this->failureOf($work)->getMessage());
		$this->assertSame([0, 0], $this->app->counters());
	}

	private function add(): void
	{
		$this->app->service('fenced')->run('a', fn () => $this->app->entities->find(Counter::class, 1)->n++, wait: 0.0);
	}

	private function isHeld(): bool
	{
		return $this->app->service(Client::class)->inspect('a')['held'];
	}
}
