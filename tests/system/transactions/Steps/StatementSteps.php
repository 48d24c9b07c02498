<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Steps;

use Closure;
use RedisLock\Tests\Transactions\Databases\Database;
use RedisLock\Tests\Transactions\Excuse;
use RedisLock\Tests\Transactions\Excuses;
use RedisLock\Tests\Transactions\Frontends\Frontend;
use RedisLock\Tests\Transactions\Frontends\PlainPdo;
use RedisLock\Tests\Transactions\Outcome;
use RedisLock\Tests\Transactions\Script;
use RedisLock\Tests\Transactions\Step;
use RedisLock\Tests\Transactions\Transactions;
use Throwable;

/** The steps that send a statement or a script, or that change the session around other steps. */
final class StatementSteps
{
	public function __construct(
		private readonly Frontend $frontend,
		private readonly Database $database,
		private readonly Outcome $outcome,
		private readonly Transactions $transactions,
		private readonly Excuses $excuses,
		private readonly string $attempt,
	) {
	}

	public function write(Step $step, bool $isPrepared): int
	{
		$mark = $this->mark($step);
		$rows = $this->frontend->write($this->insertion($mark), $isPrepared);
		$this->transactions->add($mark);
		return $rows;
	}

	public function script(Step $step, Script $script): ?int
	{
		if ($script->begins() && $this->transactions->isOpen()) {
			return null;
		}
		$before = count($this->outcome->tried);
		$sql = $script->sql($this->database, fn (string $suffix) => $this->insertion($this->mark($step, $suffix)));
		$marks = array_slice($this->outcome->tried, $before);
		if (!$this->transactions->isOpen()) {
			$this->excuses->scriptOutsideTransaction($script, $sql, $marks);
		}
		$send = function () use ($sql, $marks, &$rows): void {
			$rows = $this->frontend->write($sql, isPrepared: false);
			array_map($this->transactions->add(...), $marks);
		};
		match ($script) {
			Script::Tenant, Script::BothSchemas => $this->inTenant($send, isEnteredByBody: true),
			Script::NoForeignKeys => $this->between(null, $send, $this->database::FOREIGN_KEYS_ON),
			Script::NotCommitting => $this->rollBackAfterError($send),
			default => $send(),
		};
		return $rows;
	}

	public function read(): int
	{
		[$count] = $this->frontend->read("SELECT COUNT(*) FROM marks WHERE mark NOT LIKE '%half'");
		$this->excuses->hasRead = $this->transactions->isOpen();
		return $count;
	}

	/**
	 * On PostgreSQL, the clerk has no rights to the fence table. FenceGuard needs them, and so do a new claim and an id
	 * without a lock.
	 */
	public function asRole(Step $step, Closure $body): void
	{
		$pattern = $this->outcome->hasBegun ? '/tenant|schemas/i' : '/tenant|schemas|once/i';
		$needsRights = preg_match($pattern, (string) $step) === 1;
		$role = $this->frontend instanceof PlainPdo || $needsRights ? 'manager' : 'clerk';
		$local = $this->database->driver === 'pgsql' && $this->transactions->isOpen() ? 'LOCAL ' : '';
		$this->between("SET {$local}ROLE $role", $body, $this->database::LEAVE_ROLE);
	}

	public function inTenant(Closure $body, bool $isEnteredByBody = false): void
	{
		$this->excuses->hasSwitchedSchema = $this->transactions->isOpen();
		$isInOnce = $this->transactions->running !== [];
		$before = count($this->outcome->problems);
		$enter = $isEnteredByBody ? null : $this->database::ENTER_TENANT;
		try {
			$this->excuses->noting(fn () => $this->between($enter, $body, $this->database::LEAVE_TENANT));
		} finally {
			$problems = array_slice($this->outcome->problems, $before);
			if ($isInOnce && preg_grep('/NotInTransactionException/', $problems) !== []) {
				$this->excuses->add(Excuse::OtherSchema);
			}
		}
	}

	private function mark(Step $step, string $suffix = ''): string
	{
		$mark = $this->attempt . $step->number . ($this->transactions->isRetrying ? 'again' : '') . $suffix;
		$this->outcome->tried[] = $mark;
		foreach ($this->transactions->running as $call) {
			$call->tried[] = $mark;
		}
		return $mark;
	}

	private function insertion(string $mark): string
	{
		return $this->database->insertion($mark, id: crc32($mark) >> 1);
	}

	private function rollBackAfterError(Closure $send): void
	{
		try {
			$send();
		} catch (Throwable $problem) {
			try {
				$this->frontend->set('ROLLBACK');
			} catch (Throwable $ofRollback) {
				// The script has not begun, or the connection is lost.
				$this->excuses->note($ofRollback);
			}
			throw $problem;
		}
	}

	private function between(?string $enter, Closure $body, string $leave): void
	{
		if ($enter !== null) {
			$this->frontend->set($enter);
		}
		try {
			$body();
		} finally {
			$this->frontend->set($leave);
		}
	}
}
