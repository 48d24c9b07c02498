<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use Closure;
use DomainException;
use Illuminate\Support\Facades\DB;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\FenceGuard;
use Throwable;

/** once() on two nodes of MariaDB Galera. Plain PHP is here too, because only this suite starts a cluster. */
#[Group('galera')]
final class OnceOnGaleraTest extends DatabaseTestCase
{
	private const WRITE = 'UPDATE counters SET n = n + 1 WHERE id = 1';

	/** null: through Laravel. */
	private ?PDO $plain = null;

	protected function tearDown(): void
	{
		$this->plain = null;
		parent::tearDown();
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testAnIdThatTheOtherNodeCommitsFirstIsRefusedAndThenSkipped(bool $isPlain): void
	{
		$this->open($isPlain);
		$work = fn () => [$this->write(), $this->commitThere('id')];
		$this->assertError('1213', fn () => $this->runOnce('id', $work));
		$skipped = $isPlain ? false : null;
		$this->assertSame([$skipped, 0], [$this->runOnce('id', $this->write(...)), $this->database->committed()]);
		$this->assertSame([true, 1], [$this->runOnce('next', $this->write(...)), $this->database->committed()]);
	}

	/** The rollback to the savepoint is the first statement to hear that the whole transaction is gone. */
	#[TestWith([true])]
	#[TestWith([false])]
	public function testTheFailureOfAnInnerCallbackDoesNotHideAConflict(bool $isPlain): void
	{
		$this->open($isPlain);
		$work = function (): void {
			try {
				$this->runOnce('inner', fn () => [$this->commitThere('id'), throw new DomainException()]);
			} catch (DomainException) {
				$this->write();
			}
		};
		// Laravel rolls back a second time, and then misses its savepoint.
		$this->assertError($isPlain ? '1213' : '1213|1305', fn () => $this->runOnce('id', $work));
		$this->assertSame(0, $this->database->committed());
		$this->assertSame([true, 1], [$this->runOnce('next', $this->write(...)), $this->database->committed()]);
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testARefusedRollbackLeavesNoTransactionForTheNextJob(bool $isPlain): void
	{
		$this->open($isPlain);
		try {
			$this->runOnce('id', fn () => [$this->write(), $this->commitThere('id'), throw new DomainException()]);
		} catch (DomainException | PDOException) {
		}
		$this->assertFalse(($this->plain ?? DB::getPdo())->inTransaction());
		$this->assertSame([true, 1], [$this->runOnce('next', $this->write(...)), $this->database->committed()]);
	}

	private function open(bool $isPlain): void
	{
		$this->useDatabase('galera');
		$this->database->secondNode->exec("USE {$this->database->name}");
		$this->plain = $isPlain ? $this->database->connect() : null;
	}

	private function runOnce(string $id, Closure $work): ?bool
	{
		return match (true) {
			$this->plain !== null => (new FenceGuard($this->plain))->once('a', 1, $id, $work),
			DB::transactionLevel() > 0 => Fenced::once($id, $work),
			default => $this->runSynchronously(static fn () => Fenced::once($id, $work), [Fenced::writes('a')]),
		};
	}

	private function write(): void
	{
		($this->plain ?? DB::getPdo())->exec(self::WRITE);
	}

	/** Under another lock. It returns when our node has applied it, and so has aborted our transaction. */
	private function commitThere(string $id): void
	{
		$this->assertTrue((new FenceGuard($this->database->secondNode))->once('b', 1, $id, static fn () => null));
		$this->database->committed();
	}

	private function assertError(string $codes, Closure $work): void
	{
		try {
			$work();
		} catch (Throwable $problem) {
			$this->assertMatchesRegularExpression("/: ($codes) /", $problem->getMessage());
			return;
		}
		$this->fail('nothing was thrown');
	}
}
