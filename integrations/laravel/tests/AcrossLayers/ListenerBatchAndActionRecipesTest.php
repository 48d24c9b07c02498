<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use Illuminate\Auth\Access\AuthorizationException;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Gate;
use Illuminate\Validation\ValidationException;
use RedisLock\Laravel\Tests\Recipes\Shop\AddBonus;
use RedisLock\Laravel\Tests\Recipes\Shop\OrderPaid;
use RedisLock\Laravel\Tests\Recipes\Shop\Payroll;
use RedisLock\Laravel\Tests\Recipes\Shop\WalletPage;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/** The queued listener and the batch of docs/laravel/jobs.md, and the Livewire action of requests.md. */
final class ListenerBatchAndActionRecipesTest extends DatabaseTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		DB::statement('CREATE TABLE wallets (id INTEGER PRIMARY KEY, cents INT, updated_at TEXT)');
		DB::statement('INSERT INTO wallets (id, cents) VALUES (1, 100), (2, 0), (3, 0), (4, 0)');
	}

	public function testAListenerWaitsForItsLockAndSkipsADuplicate(): void
	{
		Event::listen(OrderPaid::class, AddBonus::class);
		$rival = Cache::lock('wallet:1', 600);
		$this->assertTrue($rival->get());
		event(new OrderPaid(7, 1));
		$this->runNextJob();
		$this->assertSame([[100, 0, 0, 0], [0]], [$this->balances(), $this->column('SELECT attempts FROM jobs')]);

		$rival->release();
		event(new OrderPaid(7, 1));
		$this->runAllJobs();
		$this->assertSame([150, 0, 0, 0], $this->balances());
	}

	public function testABatchWaitsForARequeuedJobAndCanBeRepeated(): void
	{
		config(['queue.batching' => ['database' => DB::getDefaultConnection(), 'table' => 'payrolls']]);
		DB::statement('CREATE TABLE payrolls (id TEXT PRIMARY KEY, name TEXT, total_jobs INT, pending_jobs INT,
			failed_jobs INT, failed_job_ids TEXT, options TEXT, cancelled_at INT, created_at INT, finished_at INT)');
		$rival = Cache::lock('wallet:3', 600);
		$this->assertTrue($rival->get());
		$pay = static fn () => (new Payroll())->pay('2027-01', 1, 4, [2 => 20, 3 => 30]);
		$pay();
		$this->runNextJob();
		$this->runNextJob();
		$this->assertSame([80, 20, 0, 0], $this->balances());
		$this->assertSame([1], $this->column('SELECT pending_jobs FROM payrolls'));

		$rival->release();
		$this->runAllJobs();
		$this->assertSame([45, 20, 30, 5], $this->balances());
		$pay();
		$this->runAllJobs();
		$this->assertSame([45, 20, 30, 5], $this->balances());
		$this->assertSame([0, 0], $this->column('SELECT pending_jobs FROM payrolls'));
	}

	public function testAnActionOnlyWithdrawsUnderItsLock(): void
	{
		$page = new WalletPage();
		$page->walletId = 1;
		$this->assertThrows($page->withdraw(...), AuthorizationException::class);
		Gate::define('update', static fn (?object $user) => true);
		$rival = Cache::lock('wallet:1', 600);
		$this->assertTrue($rival->get());
		$this->assertThrows($page->withdraw(...), ValidationException::class, 'The wallet is busy');
		$this->assertSame([100, 0, 0, 0], $this->balances());

		$rival->release();
		$page->withdraw();
		$this->assertThrows($page->withdraw(...), ValidationException::class, 'The balance is too low');
		$this->assertSame([0, 0, 0, 0], $this->balances());
	}

	private function balances(): array
	{
		return $this->column('SELECT cents FROM wallets ORDER BY id');
	}

	private function runAllJobs(): void
	{
		for ($runs = 0; DB::table('jobs')->update(['available_at' => 0]) > 0; $runs++) {
			$this->assertLessThan(10, $runs, 'the queue does not drain');
			$this->runNextJob();
		}
	}
}
