<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use RedisLock\Tests\Transactions\Databases\Database;
use RedisLock\Tests\Transactions\Frontends\Frontend;
use Throwable;

/** Runs one program after the other on the same connection, and looks at the database after each. */
final class Worker
{
	private readonly array $newConnection;

	public function __construct(
		public readonly Frontend $frontend,
		public readonly Database $database,
		public readonly Trace $trace,
	) {
		$this->newConnection = $this->connection();
	}

	/** @param list<Step> $program */
	public function control(array $program): Outcome
	{
		$this->database->clear();
		return $this->run('without a lock', $program, usesRedisLock: false);
	}

	/** @param list<Step> $program */
	public function fenced(array $program): Outcome
	{
		$this->database->clear();
		return $this->run('fenced', $program);
	}

	/**
	 * @param list<Step> $program
	 * @param int|string $moment from this call on PDO on, the successor tries to claim before each. A script is named
	 *     by its first mark, because a new connection needs more calls before it
	 */
	public function overtaken(array $program, int|string $moment, bool $thenCleanUp): Outcome
	{
		$this->database->clear();
		return $this->run('overtaken', $program, moment: $moment, thenCleanUp: $thenCleanUp);
	}

	/** @param list<Step> $program the one that has just run, and whose rows and ids stay */
	public function retry(array $program): Outcome
	{
		return $this->run('retried', $program, attempt: 'r');
	}

	/** @param list<Step> $program */
	private function run(
		string $title,
		array $program,
		bool $usesRedisLock = true,
		string $attempt = 'w',
		int|string $moment = PHP_INT_MAX,
		bool $thenCleanUp = false,
	): Outcome {
		$this->trace->add("== $title");
		$outcome = new Outcome();
		$previous = '';
		WatchedPdo::$watcher = function (string $sql) use ($outcome, &$moment, $thenCleanUp, &$previous): void {
			$this->database->awaitClosed();
			$now = $outcome->hasBegun ? $outcome->moments++ : -1;
			if ($now >= 0 && preg_match("/INTO marks VALUES \('(\w+)'.*;/", $sql, $match) === 1) {
				$outcome->scripts[] = $match[1];
				$moment = $moment === $match[1] ? $now : $moment;
			}
			// A successor that had to wait tries again wherever the rows may have become free.
			$mayBeFree = preg_match('/commit|rollback|DO 0/i', $previous . $sql) === 1;
			$isDue = is_int($moment) && ($now === $moment || ($now > $moment && $mayBeFree));
			if ($isDue && $outcome->atClaim === null && $this->database->overtake($thenCleanUp)) {
				$outcome->atClaim = $this->database->committed();
				$outcome->afterClaim = $sql;
				$this->trace->add('-- the successor has claimed' . ($thenCleanUp ? ', then a clean-up' : ''));
			}
			$this->trace->add("  $sql");
			$previous = $sql;
		};
		$execution = new Execution($this->frontend, $this->database, $this->trace, $outcome, $usesRedisLock, $attempt);
		$execution->run($program);
		WatchedPdo::$watcher = null;
		$this->nextJob($outcome, $usesRedisLock);
		$execution->dropExceptions();
		if ($outcome->leftover !== null || $outcome->hasMet('/StaleFenceException/')) {
			// Collect cycles, as a worker does. An exception in one could keep a session open for later programs.
			gc_collect_cycles();
		}
		$this->replaceSpoiltConnection($outcome);
		$this->trace->add("-- $outcome" . ($outcome->leftover === null ? '' : "; next job: $outcome->leftover"));
		return $outcome;
	}

	/** A job without a lock, which writes in a transaction. That would also commit what the last job has left open. */
	private function nextJob(Outcome $outcome, bool $usedRedisLock): void
	{
		$mark = 'next' . bin2hex(random_bytes(4));
		try {
			$this->noticeKill($outcome);
			$found = $this->connection();
			if ($usedRedisLock && $found !== $this->newConnection) {
				// Only now, because a new connection after each refusal would double the cost of a program.
				// Not after the control, whose connection would be closed because of an earlier program's refusal.
				$this->frontend->betweenJobs();
				$found = $this->connection();
			}
			$insertion = "INSERT INTO marks (mark) VALUES ('$mark')";
			$this->frontend->transaction(fn () => $this->frontend->write($insertion, false));
			$outcome->leftover = $found === $this->newConnection ? null : json_encode($found);
		} catch (Throwable $problem) {
			$outcome->leftover = $problem->getMessage();
		}
		unset($problem);
		[$marks, $outcome->ids] = $this->database->committed();
		$outcome->marks = array_values(preg_grep('/^next/', $marks, PREG_GREP_INVERT));
		if (!in_array($mark, $marks, true)) {
			$outcome->leftover ??= 'its write was not committed';
		}
	}

	private function replaceSpoiltConnection(Outcome $outcome): void
	{
		if ($outcome->leftover !== null) {
			$this->database->kill();
			$this->frontend->reset();
			$this->connection();
		}
		$this->database->awaitClosed();
	}

	/** A connection that was killed after the job's last statement fails once, in any worker. */
	private function noticeKill(Outcome $outcome): void
	{
		try {
			if ($outcome->wasKilled) {
				$this->frontend->read('SELECT 1');
			}
		} catch (Throwable) {
			$this->frontend->reconnect();
		}
	}

	private function connection(): array
	{
		return [$this->frontend->state(), $this->frontend->read($this->database->settings())];
	}
}
