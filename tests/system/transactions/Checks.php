<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** The promises. Each method returns how its promise was broken, or null. */
final class Checks
{
	public function __construct(private readonly bool $isPlainPdo, private readonly string $driver)
	{
	}

	/** An overtaken job commits nothing, and does not end as a success. */
	public function overtaken(Outcome $late, Outcome $undisturbed): ?string
	{
		if ($late->atClaim === null) {
			return null;
		}
		if ($late->marks !== $late->atClaim[0]) {
			return "committed after its successor's claim: $late";
		}
		if ($late->execution->hasSucceeded && $late->execution->hasMet('/StaleFenceException/')) {
			return 'was refused, and still succeeded';
		}
		if ($late->execution->hasSucceeded && $late->marks !== $undisturbed->marks) {
			return "skipped work: $late, but undisturbed it $undisturbed";
		}
		return null;
	}

	/** The writes of one id commit together and at most once, and true means that they have. */
	public function once(Outcome ...$attempts): ?string
	{
		$last = end($attempts);
		$executions = array_column($attempts, 'execution');
		$marks = str_replace('@tenant', '', $last->marks);
		$done = array_merge(...array_column($executions, 'rivalsIds'));
		$begun = $done;
		foreach (array_merge(...array_column($executions, 'calls')) as $call) {
			$hasWritten = array_intersect($call->tried, $marks) !== [];
			$broken = match (true) {
				$call->result !== null && $call->result !== $call->hasRun => 'its result does not say whether it ran',
				$call->result === false && !in_array($call->id, $begun, true) => 'it was skipped, but had never run',
				$call->result === true && $call->isMisused => 'it returned true after the end of its transaction',
				$call->result === null && $hasWritten => 'it threw, but has committed a write',
				($call->isPromised || $hasWritten) && array_diff($call->kept, $marks) !== [] => 'a write is missing',
				default => null,
			};
			if ($broken !== null) {
				return "once($call->id): $broken; $last";
			}
			if ($call->hasRun) {
				$begun[] = $call->id;
			}
			if ($call->isPromised || $hasWritten) {
				$done[] = $call->id;
			}
		}
		foreach (array_count_values($done) as $id => $times) {
			$records = count(array_keys($last->ids, $id, true));
			if ($times > $records) {
				return "once($id) has committed $times times, and is recorded $records times; $last";
			}
		}
		return null;
	}

	/** The job commits the same rows as without a lock, or is told that it cannot be fenced. */
	public function sameRows(Outcome $fenced, Outcome $control): ?string
	{
		return (string) $fenced === (string) $control ? null : "$fenced, but without a lock it $control";
	}

	/** The next job finds the connection as a new one would. */
	public function nextJob(Outcome $outcome, Outcome $control): ?string
	{
		return $control->leftover === null ? $outcome->leftover : null;
	}
}
