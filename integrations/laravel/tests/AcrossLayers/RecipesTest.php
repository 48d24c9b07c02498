<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use LogicException;
use RedisLock\Client;
use RedisLock\Laravel\Tests\Recipes\Shop\Reserve;
use RedisLock\Laravel\Tests\Recipes\Shop\Transfer;
use RedisLock\Laravel\Tests\Recipes\Shop\Withdraw;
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

	private function isHeld(string $name): bool
	{
		return app(Client::class)->inspect($name)['held'];
	}

	private function openWallets(): void
	{
		DB::statement('CREATE TABLE wallets (id INTEGER PRIMARY KEY, cents INT, updated_at TEXT)');
		DB::table('wallets')->insert([['id' => 1, 'cents' => 100], ['id' => 2, 'cents' => 100]]);
	}

	private function balances(): array
	{
		return $this->column('SELECT cents FROM wallets ORDER BY id');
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

	public function testTheWithdrawalOfTheReadmeIsBookedOnce(): void
	{
		$this->openWallets();
		dispatch_sync(new Withdraw('W-1', 1, 60));
		dispatch_sync(new Withdraw('W-1', 1, 60));
		foreach ([60, -5] as $cents) {
			$withdraw = static fn () => dispatch_sync(new Withdraw('W-2', 1, $cents));
			$this->assertThrows($withdraw, \RuntimeException::class);
		}
		$this->assertSame([40, 100], $this->balances());
	}

	public function testATransferHoldsBothLocksInOneOrder(): void
	{
		$this->openWallets();
		DB::listen(function ($query) use (&$held): void {
			if (str_starts_with($query->sql, 'update "wallets"')) {
				$held[] = [$this->isHeld('wallet:1'), $this->isHeld('wallet:2')];
			}
		});
		$transfer = new Transfer('T-1', 2, 1, 30);
		$this->assertEquals((new Transfer('T-2', 1, 2, 30))->middleware(), $transfer->middleware());
		dispatch_sync($transfer);
		dispatch_sync($transfer);
		$this->assertThrows(static fn () => dispatch_sync(new Transfer('T-3', 2, 1, 71)), \DomainException::class);
		$this->assertThrows(static fn () => new Transfer('T-4', 1, 1, 30), \InvalidArgumentException::class);
		$this->assertSame([[[true, true], [true, true]], [130, 70]], [$held, $this->balances()]);
	}

	public function testATransferGivesTheFirstLockBackIfTheSecondIsHeld(): void
	{
		$this->openWallets();
		$this->assertTrue(Cache::lock('wallet:2', 600)->get());
		dispatch(new Transfer('T-1', 1, 2, 30));
		$this->runNextJob();
		$this->assertSame([[100, 100], [0]], [$this->balances(), $this->column('SELECT attempts FROM jobs')]);
		$this->assertFalse($this->isHeld('wallet:1'));
	}

	public function testAReservationTakesAllItsProductsOrNone(): void
	{
		DB::statement('CREATE TABLE products (id INTEGER PRIMARY KEY, name TEXT, stock INT, updated_at TEXT)');
		DB::table('products')->insert([['id' => 1, 'stock' => 5], ['id' => 2, 'stock' => 1]]);
		dispatch_sync(new Reserve(1, [2 => 1, 1 => 2]));
		dispatch_sync(new Reserve(1, [2 => 1, 1 => 2]));
		$this->assertThrows(static fn () => dispatch_sync(new Reserve(2, [1 => 1, 2 => 1])), \DomainException::class);
		$this->assertSame([3, 0], $this->column('SELECT stock FROM products ORDER BY id'));
	}

	public function testALaterHolderOfEitherLockRefusesTheTransfer(): void
	{
		$this->openWallets();
		foreach (['wallet:1', 'wallet:2'] as $name) {
			$this->database->pdo->exec('DELETE FROM redislock_fences WHERE fence > 0');
			$guard = new FenceGuard($this->database->pdo);
			$transfer = new Transfer('T-1', 1, 2, 30);
			try {
				$transfer->middleware()[0]->handle($transfer, static function () use ($guard, $name, $transfer): void {
					$guard->claim($name, FenceGuard::MAX_FENCE);
					$transfer->handle();
				});
				$this->fail("$name did not refuse it");
			} catch (StaleFenceException $refusal) {
				$this->assertSame([$name, [100, 100]], [$refusal->resource, $this->balances()]);
			}
		}
	}
}
