<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use LogicException;
use RedisLock\Client;
use RedisLock\Laravel\Tests\Recipes\Transfer;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;

use function RedisLock\Laravel\Tests\Recipes\lockUntilCommit;

require_once __DIR__ . '/../Recipes/recipes.php';

/** The two recipes for Laravel in the manual. */
final class RecipesTest extends DatabaseTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
	}

	protected function tearDown(): void
	{
		Transfer::$beforeWrite = null;
		parent::tearDown();
	}

	private function isHeld(string $name): bool
	{
		return app(Client::class)->inspect($name)['held'];
	}

	private function counts(): array
	{
		return $this->column('SELECT n FROM counters ORDER BY id');
	}

	public function testTheLockLastsUntilTheOutermostCommit(): void
	{
		DB::beginTransaction();
		DB::transaction(fn () => lockUntilCommit('room:7'));
		$this->assertTrue($this->isHeld('room:7'));
		DB::commit();
		$this->assertFalse($this->isHeld('room:7'));
	}

	public function testARollbackReleasesTheLock(): void
	{
		DB::beginTransaction();
		DB::transaction(fn () => lockUntilCommit('room:7'));
		$this->assertTrue($this->isHeld('room:7'));
		DB::rollBack();
		// An automatic release does not wait for its reply. The lease outlasts this wait.
		$this->until(fn () => !$this->isHeld('room:7'));
	}

	public function testTheLockNeedsATransaction(): void
	{
		$this->expectException(LogicException::class);
		lockUntilCommit('room:7');
	}

	public function testATransferHoldsBothLocksInOneOrder(): void
	{
		$held = [];
		Transfer::$beforeWrite = function () use (&$held): void {
			$held[] = [$this->isHeld('account:1'), $this->isHeld('account:2')];
		};
		$transfer = new Transfer(2, 1);
		$this->assertEquals((new Transfer(1, 2))->middleware(), $transfer->middleware());
		dispatch_sync($transfer);
		dispatch_sync(new Transfer(1, 1));
		$this->assertSame([[true, true], [true, false]], $held);
		$this->assertSame([1, -1], $this->counts());
	}

	public function testATransferGivesTheFirstLockBackIfTheSecondIsHeld(): void
	{
		$this->assertTrue(Cache::lock('account:2', 600)->get());
		dispatch(new Transfer(1, 2));
		$this->runNextJob();
		$this->assertSame([[0, 0], [0]], [$this->counts(), $this->column('SELECT attempts FROM jobs')]);
		$this->assertFalse($this->isHeld('account:1'));
	}

	public function testALaterHolderOfEitherLockRefusesTheTransfer(): void
	{
		foreach (['account:1', 'account:2'] as $name) {
			$this->database->pdo->exec('DELETE FROM redislock_fences WHERE fence > 0');
			$guard = new FenceGuard($this->database->pdo);
			Transfer::$beforeWrite = fn () => $guard->claim($name, FenceGuard::MAX_FENCE);
			try {
				dispatch_sync(new Transfer(1, 2));
				$this->fail("$name did not refuse it");
			} catch (StaleFenceException $refusal) {
				$this->assertSame([$name, [0, 0]], [$refusal->resource, $this->counts()]);
			}
		}
	}
}
