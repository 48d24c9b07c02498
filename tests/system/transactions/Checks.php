<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** The promises. Each method returns how its promise was broken, or null. */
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
		// On SQLite, such a script cannot run in a transaction, so the successor can come between its check and itself.
		$unchecked = $this->driver === 'sqlite' ? ($late->checkedBeforehand[$late->afterClaim] ?? []) : [];
		return match (true) {
			array_values(array_diff($late->marks, $unchecked)) !== $marks
				=> "it has committed after its successor's claim, and $late",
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
		if ($this->hasDelayedRival($fenced, $control)) {
			return null;
		}
		$isExcused = $fenced->excuses + $control->excuses !== [];
		return self::haveSameRows($fenced, $this->withoutHalves($control, $fenced))
			&& ($isExcused || $fenced->hasSucceeded === $control->hasSucceeded)
			? null
			: "it $fenced, but without a lock it $control";
	}

	/** After each step, the job sees what it would see without a lock. */
	public function sameView(Outcome $fenced, Outcome $control): ?string
	{
		if ($this->hasDelayedRival($fenced, $control)) {
			return null;
		}
		$steps = max(count($fenced->seen), count($control->seen));
		for ($at = 0; $at < min($steps, $fenced->seenBeforeExcuse, $control->seenBeforeExcuse); $at++) {
			$seen = $fenced->seen[$at] ?? 'nothing';
			$expected = $control->seen[$at] ?? 'nothing';
			if ($seen !== $expected) {
				return "it saw $seen, but without a lock it saw $expected";
			}
		}
		return null;
	}

	/** A write is committed if the program was told so. This also holds after a commit has failed. */
	public function noLostWrite(Outcome $outcome): ?string
	{
		if (array_diff_key($outcome->excuses, [Excuse::RepeatedCommit->name => 0]) !== []) {
			return null;
		}
		$lost = array_diff($outcome->promised, $outcome->committedOf($outcome->promised));
		return $lost === [] ? null : 'it was told that ' . implode(' ', $lost) . " is committed, and $outcome";
	}

	/** The next job finds the connection as a new one would, unless the program spoils it without a lock too. */
	public function nextJob(Outcome $outcome, Outcome $control): ?string
	{
		// A control that has lost count ends early, and does not show what a later lost transaction leaves.
		$isExcused = $outcome->has(Excuse::LostCount) || ($control->has(Excuse::LostCount) && $outcome->mayLoseCount);
		return $control->leftover === null && !$isExcused ? $outcome->leftover : null;
	}

	/** SQLite has one lock for all rows, so the rival may have waited for the fence's row. That is another story. */
	private function hasDelayedRival(Outcome $fenced, Outcome $control): bool
	{
		return $this->driver === 'sqlite' && $fenced->mayHaveLockedFence
			&& $fenced->rivalsLuck !== $control->rivalsLuck;
	}

	/** A script that fails is rolled back as a whole in the fence's transaction. PostgreSQL always does that. */
	private function withoutHalves(Outcome $control, Outcome $fenced): Outcome
	{
		$lost = array_diff($fenced->halves, $fenced->committedOf($fenced->halves));
		$inTenant = array_map(static fn (string $mark): string => "$mark@tenant", $lost);
		$control = clone $control;
		$control->marks = array_values(array_diff($control->marks, $lost, $inTenant));
		return $control;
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
