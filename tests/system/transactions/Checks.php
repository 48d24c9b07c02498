<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** The four promises. Each method returns how its promise was broken, or null. */
final class Checks
{
	public function __construct(private readonly bool $isPlainPdo, private readonly string $driver)
	{
	}

	/** An overtaken job commits nothing, and does not end as a success unless it had nothing left to write. */
	public function overtaken(Outcome $late, Outcome $undisturbed): ?string
	{
		if ($late->atClaim === null || $this->isUnprotected($late)) {
			return null;
		}
		[$marks, $ids] = $late->atClaim;
		return match (true) {
			$late->marks !== $marks => "it has committed after its successor's claim, and $late",
			array_diff($late->ids, $ids, $late->rivalsIds) !== [] => "it has recorded an id after the claim",
			!$late->hasSucceeded => null,
			$late->hasMet('/StaleFenceException/') => 'it was refused, and has still succeeded',
			!self::haveSameRows($late, $undisturbed) => "it $late, but undisturbed it $undisturbed",
			default => null,
		};
	}

	/**
	 * The writes of one id commit together and at most once. True means that they have, or will with the caller's
	 * transaction.
	 *
	 * @param Outcome ...$attempts of one program, in their order
	 */
	public function once(Outcome ...$attempts): ?string
	{
		$last = end($attempts);
		$isUnprotected = array_filter($attempts, $this->isUnprotected(...)) !== [];
		$done = $begun = array_merge(...array_column($attempts, 'rivalsIds'));
		foreach (array_merge(...array_column($attempts, 'calls')) as $call) {
			$hasWritten = $last->committedOf($call->tried) !== [];
			$isDone = $call->isPromised || ($hasWritten && !$isUnprotected);
			$broken = match (true) {
				$call->result === !$call->hasRun => 'its result does not say whether the callback ran',
				$call->result === false && !in_array($call->id, $begun, true) => 'it was skipped, but had never run',
				$call->result === true && $call->isMisused => 'it returned true after the end of its transaction',
				$isDone && $call->result === null => 'it threw, but has committed a write',
				$isDone && $last->committedOf($call->kept) !== $call->kept => 'one of its writes is missing',
				default => null,
			};
			if ($broken !== null) {
				return "once($call->id): $broken; the program $last";
			}
			if ($call->hasRun) {
				$begun[] = $call->id;
			}
			if ($isDone) {
				$done[] = $call->id;
			}
		}
		// Each schema has a fence table, and so its own ids.
		$recorded = array_count_values($last->ids) + ['a' => 0, 'b' => 0, 'c' => 0];
		foreach ($recorded as $id => $records) {
			$times = count(array_keys($done, $id, true));
			if ($times > $records) {
				return "once($id) has committed $times times, and is recorded $records times; the program $last";
			}
		}
		return null;
	}

	/** The job commits the same rows as without a lock, and fails only if that one does. */
	public function sameRows(Outcome $fenced, Outcome $control): ?string
	{
		if ($this->driver === 'sqlite' && $fenced->mayHaveLockedFence && $fenced->rivalsLuck !== $control->rivalsLuck) {
			// SQLite has one lock for all rows, so the rival has waited for the fence's row. That is another story.
			return null;
		}
		$isExcused = $fenced->excuses + $control->excuses !== [];
		return self::haveSameRows($fenced, $control) && ($isExcused || $fenced->hasSucceeded === $control->hasSucceeded)
			? null
			: "it $fenced, but without a lock it $control";
	}

	/** The next job finds the connection as a new one would, unless the program spoils it without a lock too. */
	public function nextJob(Outcome $outcome, Outcome $control): ?string
	{
		// A control that has lost count ends early, and does not show what a later lost transaction leaves.
		$isExcused = $outcome->has(Excuse::LostCount) || ($control->has(Excuse::LostCount) && $outcome->mayLoseCount);
		return $control->leftover === null && !$isExcused ? $outcome->leftover : null;
	}

	/** FenceGuard sees no statement, so it cannot stop those that follow the end of its transaction. */
	private function isUnprotected(Outcome $outcome): bool
	{
		return $this->isPlainPdo && ($outcome->has(Excuse::Misuse) || $outcome->has(Excuse::WentOn));
	}

	/** After an excuse, only the writes from before its transaction count. */
	private static function haveSameRows(Outcome $one, Outcome $other): bool
	{
		$limits = [...array_values($one->excuses), ...array_values($other->excuses)];
		if ($limits === []) {
			return $one->marks === $other->marks;
		}
		$earlier = [...array_slice($one->tried, 0, min($limits)), ...array_slice($other->tried, 0, min($limits))];
		return $one->committedOf($earlier) === $other->committedOf($earlier);
	}
}
