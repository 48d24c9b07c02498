<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Testing;

use App\Models\Wallet;
use DomainException;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use Illuminate\Foundation\Testing\DatabaseTransactionsManager;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Testing\InteractsWithLocks;
use RedisLock\Laravel\Tests\Recipes\Wallets;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/** The examples of docs/laravel/requests.md, in an application's own test with the array store. */
final class RunInTestsTest extends DatabaseTestCase
{
	use InteractsWithLocks;

	#[TestWith(['pgsql', true])]
	#[TestWith(['pgsql', false])]
	#[TestWith(['mysql', true])]
	#[TestWith(['sqlite', true])]
	#[TestWith(['sqlite', false])]
	public function testTheTestOfALostLock(string $kind, bool $hasTransaction): void
	{
		$wallets = $this->wallets($kind);
		if ($hasTransaction) {
			DB::setTransactionManager(app()->instance('db.transactions', new DatabaseTransactionsManager(['main'])));
			DB::beginTransaction();
		}
		$this->loseLock('wallet:1', fn () => $wallets->transfer(1, 2, 100));
		$this->assertSame([1000, 1000], Wallet::pluck('cents')->all());
	}

	public function testALockedRouteThatLosesItsLockAnswers500(): void
	{
		$this->wallets('sqlite');
		Route::post('/wallets/{id}/empty', static fn (int $id) => Wallet::whereKey($id)->update(['cents' => 0]))
			->middleware(FencedRoute::using('wallet:{id}'));
		$this->loseLock('wallet:1', fn () => $this->post('/wallets/1/empty'))->assertStatus(500);
		$this->assertSame([1000, 1000], Wallet::pluck('cents')->all());
	}

	public function testAWithdrawalAndTransfers(): void
	{
		$wallets = $this->wallets('mysql');
		$this->assertSame(900, $wallets->withdraw(1, 100));
		$this->assertThrows(fn () => $wallets->withdraw(1, -100), InvalidArgumentException::class);
		$wallets->transfer(2, 1, 300);
		$this->assertThrows(fn () => $wallets->transfer(2, 1, 701), DomainException::class);
		$this->assertThrows(fn () => $wallets->transfer(1, 3, 1), ModelNotFoundException::class);
		$this->assertSame([1200, 700], $this->column('SELECT cents FROM wallets ORDER BY id'));
	}

	public function testTheLoopChargesEachWalletOnceWhateverHappens(): void
	{
		$wallets = $this->wallets('mysql');
		$this->database->pdo->exec('INSERT INTO wallets VALUES (3, 1000), (4, 1000)');
		$reports = $this->collectReports();
		$busy = Cache::lock('wallet:2', 600);
		$busy->get();
		Wallet::updating(function (): void {
			Wallet::flushEventListeners();
			$this->database->pdo->exec("UPDATE redislock_fences SET fence = fence + 1 WHERE resource = 'wallet:1'");
			$this->database->pdo->exec('DELETE FROM wallets WHERE id = 3');
		});
		$this->assertSame([1, 2], $wallets->chargeFees('2027-01'));
		$this->assertCount(2, $reports);
		$busy->release();
		$this->assertSame([], $wallets->chargeFees('2027-01'));
		$this->assertThrows(static fn () => $wallets->chargeFees('2027-1'), \InvalidArgumentException::class);
		$this->assertSame([900, 900, 900], $this->column('SELECT cents FROM wallets ORDER BY id'));
	}

	public function testAFlaggedIdDoesNotKeepTheLoopFromTheOtherWallets(): void
	{
		$wallets = $this->wallets('sqlite');
		$reports = $this->collectReports();
		Wallet::updated(static function (): void {
			Wallet::flushEventListeners();
			DB::afterCommit(static fn () => throw new DomainException());
		});
		$this->assertSame([[1], [1]], [$wallets->chargeFees('2027-01'), $wallets->chargeFees('2027-01')]);
		$this->assertSame(['DomainException', 'UnfinishedException'], array_map(class_basename(...), [...$reports]));
		$this->assertSame([900, 900], $this->column('SELECT cents FROM wallets ORDER BY id'));
	}

	private function wallets(string $kind): Wallets
	{
		$this->useDatabase($kind);
		config(['cache.default' => 'array']);
		$this->database->pdo->exec('CREATE TABLE wallets (id INT PRIMARY KEY, cents INT NOT NULL)');
		$this->database->pdo->exec('INSERT INTO wallets VALUES (1, 1000), (2, 1000)');
		return new Wallets();
	}
}
