<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Manual;

use Closure;
use PDO;
use PHPUnit\Framework\TestCase;
use RedisLock\ConnectionException;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Locks;
use RedisLock\Testing\FakeClient;

/** The tests of docs/pdo/testing.md. The group "docs" compares the page with this file. */
final class PaymentsTest extends TestCase
{
	private PDO $db;
	private FakeClient $locks;

	protected function setUp(): void
	{
		$this->db = new PDO('sqlite::memory:');
		$this->db->exec('CREATE TABLE account (id INT, cents INT); INSERT INTO account VALUES (1, 0)');
		Schema::create($this->db);
		$this->locks = new FakeClient();
	}

	private function payments(Closure $fetchAmount): Payments
	{
		return new Payments($this->db, Fenced::on($this->db, $this->locks), $fetchAmount);
	}

	private function balance(): int
	{
		return $this->db->query('SELECT cents FROM account WHERE id = 1')->fetchColumn();
	}

	public static function setUpBeforeClass(): void
	{
		Locks::load();
		Locks::fake();
	}

	public function testADuplicateIsSkipped(): void
	{
		$payments = $this->payments(fn () => 100);

		$this->assertTrue($payments->book(1, 'pay-7'));
		$this->assertFalse($payments->book(1, 'pay-7'));
		$this->assertSame(100, $this->balance());
	}

	public function testABusyAccountIsRefused(): void
	{
		$otherWorker = $this->locks->lock('account:1');
		$otherWorker->acquire();

		$this->expectException(NotAcquiredException::class);
		$this->payments(fn () => 100)->book(1, 'pay-7');
	}

	public function testALostLockUndoesThePayment(): void
	{
		$payments = $this->payments(function (): int {
			$this->locks->forceRelease('account:1');
			$this->locks->advance(10.0);    // a third of the TTL, so that a renewal notices the loss
			return 100;
		});

		try {
			$payments->book(1, 'pay-7');
			$this->fail('The payment was saved without its lock.');
		} catch (StaleFenceException) {
			$this->assertSame(0, $this->balance());
		}

		$this->assertTrue($this->payments(fn () => 100)->book(1, 'pay-7'));    // the retry
		$this->assertSame(100, $this->balance());
	}

	public function testNothingIsBookedWhileRedisIsDown(): void
	{
		$this->locks->failure = new ConnectionException('Redis is down.');

		$this->expectException(ConnectionException::class);
		$this->payments(fn () => 100)->book(1, 'pay-7');
	}
}
