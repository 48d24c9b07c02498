<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Closure;
use PDOException;
use Throwable;

/** Notes the exceptions of one run, and recognizes from them the cases in which the manual promises less. */
final class Excuses
{
	private const LOST_COUNT = '/SAVEPOINT \w+ does not exist|(no|already an) active transaction/i';

	public const LOST_CONNECTION = '/gone away|Lost connection|was killed|terminating connection|server closed/';

	/** Inside the last transaction. */
	public bool $hasSwitchedSchema = false;

	/** Inside the last transaction. */
	public bool $hasRead = false;

	/** Inside the last transaction, the program has caught the error of a write under READ ONLY. */
	public bool $hasTriedToWrite = false;

	private int $marksBeforeTransaction = 0;

	private int $seenBeforeTransaction = 0;

	public function __construct(
		private readonly Trace $trace,
		private readonly Outcome $outcome,
		private readonly bool $usesRedisLock,
	) {
	}

	/** Call this before each outermost transaction. */
	public function beginning(): void
	{
		$this->marksBeforeTransaction = count($this->outcome->tried);
		$this->seenBeforeTransaction = count($this->outcome->seen);
		$this->hasSwitchedSchema = false;
		$this->hasRead = false;
		$this->hasTriedToWrite = false;
	}

	public function add(Excuse $excuse): void
	{
		$this->outcome->excuses[$excuse->name] ??= $this->marksBeforeTransaction;
		// Some cases are only recognized when their exception has already passed through some steps.
		$seen = match ($excuse) {
			Excuse::Misuse, Excuse::WentOn, Excuse::LeftOpen, Excuse::RepeatedCommit => count($this->outcome->seen),
			default => $this->seenBeforeTransaction,
		};
		$this->outcome->seenBeforeExcuse = min($this->outcome->seenBeforeExcuse, $seen);
	}

	/** @param list<string> $marks */
	public function scriptOutsideTransaction(Script $script, string $sql, array $marks): void
	{
		if ($script === Script::Failing) {
			$this->outcome->halves[] = $marks[0];
		}
		if ($script === Script::NoForeignKeys) {
			$this->outcome->checkedBeforehand[$sql] = $marks;
		}
	}

	/**
	 * Call this if a job or once() has failed inside its caller's transaction. Its end may be the first to notice a
	 * lost connection, because it can send a query where the control sends none.
	 */
	public function failedInTransaction(Throwable $problem): void
	{
		$isLost = $problem instanceof PDOException && preg_match(self::LOST_CONNECTION, $problem->getMessage()) === 1;
		if ($isLost && $this->usesRedisLock && $this->outcome->wasKilled) {
			$this->outcome->seenBeforeExcuse = min($this->outcome->seenBeforeExcuse, count($this->outcome->seen));
		}
	}

	public function noting(Closure $work): void
	{
		try {
			$work();
		} catch (Throwable $problem) {
			$this->note($problem);
			throw $problem;
		}
	}

	/** @return string the messages of the problem and its causes */
	public function note(Throwable $problem): string
	{
		for ($text = ''; $problem !== null; $problem = $problem->getPrevious()) {
			$line = $this->outcome->problems[] = $problem::class . ": {$problem->getMessage()}";
			$this->trace->add("! $line");
			$text .= "$line\n";
		}
		if ($this->outcome->mayLoseCount && preg_match(self::LOST_COUNT, $text) === 1) {
			$this->add(Excuse::LostCount);
		}
		if ($this->hasRead && $this->outcome->atClaim !== null && str_contains($text, 'database is locked')) {
			$this->add(Excuse::OldSnapshot);
		}
		// PostgreSQL answers 25006 if a job has switched the schema or caught an error inside a READ ONLY
		// transaction, because redislock can neither record nor check its fencing token there. The job can avoid that
		// by switching before the transaction and letting errors propagate, or by wrapping the transaction in
		// Unfenced::run().
		$isReadOnly = str_contains($text, '[25006]');
		$hasNoClaim = ($this->hasSwitchedSchema && ($isReadOnly || str_contains($text, 'recorded is missing')))
			|| (($this->outcome->isInCallersTransaction || $this->hasTriedToWrite) && $isReadOnly);
		if ($this->usesRedisLock && $hasNoClaim) {
			$this->add(Excuse::NoClaim);
		}
		return $text;
	}
}
