<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Closure;
use PDOException;
use RedisLock\Tests\Transactions\Frontends\Frontend;
use Throwable;

/** Notes what a program can see after each step, in words that are equal for the holder and the control. */
final class Observations
{
	/** The kinds after which a program would ask for errorInfo(). */
	private const STATEMENTS = ['write', 'rawWrite', 'read', 'error', 'orphan', 'lockTimeout', 'script'];

	public function __construct(
		private readonly Frontend $frontend,
		private readonly Trace $trace,
		private readonly Outcome $outcome,
	) {
	}

	/** @param Closure(): mixed $run runs the step, and returns its result */
	public function of(Step $step, Closure $run): void
	{
		try {
			$result = $run();
		} catch (Throwable $problem) {
			$this->add($step, ['threw' => self::describe($problem)]);
			throw $problem;
		}
		$this->add($step, ['result' => $result], hasInserted: in_array($step->kind, ['write', 'rawWrite'], true));
	}

	/** @param array<string, mixed> $seen */
	private function add(Step $step, array $seen, bool $hasInserted = false): void
	{
		$seen['level'] = $this->frontend->level();
		if (in_array($step->kind, self::STATEMENTS, true)) {
			$errorInfo = $this->frontend->errorInfo();
			$isIgnored = $this->mayBeOfFailedClaim($step, $errorInfo[2] ?? '');
			$seen['errorInfo'] = $isIgnored ? '00000' : self::codes($errorInfo);
		}
		if ($hasInserted) {
			// Ask last, because this call clears errorInfo().
			$seen['insertId'] = $this->frontend->lastInsertId();
		}
		$line = "$step->kind $step->number " . json_encode($seen, JSON_UNESCAPED_SLASHES);
		$this->outcome->seen[] = $line;
		$this->trace->add("= $line");
	}

	/** If a claim fails in the place of a statement, errorInfo() describes the claim, or the rollback after it. */
	private function mayBeOfFailedClaim(Step $step, string $message): bool
	{
		if ($this->outcome->wasKilled && preg_match(Excuses::LOST_CONNECTION, $message) === 1) {
			return true;
		}
		return $step->kind === 'lockTimeout' && match ($message) {
			'cannot rollback - no transaction is active' => true,
			'database is locked' => $this->outcome->isInCallersTransaction,
			default => false,
		};
	}

	/** Returns the exception's class, with the codes of the database's error that has caused it. */
	private static function describe(Throwable $problem): string
	{
		$cause = $problem;
		while (!$cause instanceof PDOException && $cause->getPrevious() !== null) {
			$cause = $cause->getPrevious();
		}
		$codes = self::codes($cause instanceof PDOException ? $cause->errorInfo : null);
		return strtr($problem::class, '\\', '/') . " {$problem->getCode()} [$codes]";
	}

	/**
	 * Leaves the message out, because it can name a process or a transaction.
	 *
	 * @param array<int, mixed>|null $errorInfo
	 */
	private static function codes(?array $errorInfo): string
	{
		return trim(implode(' ', array_slice($errorInfo ?? [], 0, 2)));
	}
}
