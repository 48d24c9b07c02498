<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

/** Runs a sequence, and checks the promises of fenced writes. Each check returns the fault that it finds, or null. */
final class PromiseCheck
{
	public readonly ?string $fault;

	public readonly Outcome $outcome;

	private readonly SetUp $setUp;

	private readonly Exemptions $exemptions;

	/** How the run differs from that without the fence, if that is no fault or not yet one. */
	private ?string $difference = null;

	/** @param list<string> $steps */
	public function __construct(private readonly Database $database, public readonly array $steps)
	{
		$this->setUp = $database->setUp;
		$followUp = array_search(Steps::FOLLOW_UP, $steps, true);
		if ($followUp !== false) {
			array_splice($steps, $followUp, 1, Steps::followUp($this->setUp));
		}
		$this->outcome = Runner::run($database, $steps, isFenced: true);
		$this->exemptions = new Exemptions($this->setUp, $this->outcome);
		$this->fault = $this->checkStaleWrites()
			?? $this->checkClaim()
			?? $this->checkOnceCalls()
			?? ($followUp === false ? $this->checkHolder() : $this->checkNextJob($followUp));
	}

	/** Returns a key that is equal for two sequences after which the same steps should have the same faults. */
	public function stateKey(): string
	{
		return md5(json_encode([$this->outcome->state, $this->exemptions->lasting(), $this->difference]));
	}

	/** No write of a job commits after its successor's claim. */
	private function checkStaleWrites(): ?string
	{
		foreach ($this->outcome->committed as $row) {
			if ($this->outcome->isStale($row) && $this->exemptions->forStaleWrite($row) === null) {
				return 'a stale write commits';
			}
		}
		return null;
	}

	/** A job claims before it reads. */
	private function checkClaim(): ?string
	{
		$hasRead = !$this->setUp->isPlainPhp && $this->outcome->endsWithSuccessful('read');
		return $hasRead && $this->outcome->state->lacksClaim && $this->exemptions->forAllStaleWrites() === null
			? 'a job reads without having shut out its predecessor'
			: null;
	}

	/** The ID of once() commits together with the writes of its callback, or not at all. */
	private function checkOnceCalls(): ?string
	{
		foreach ($this->outcome->onceCalls as $position => $call) {
			$fault = $this->checkOnce($call, hasSucceeded: !isset($this->outcome->errors[$position]));
			if ($fault !== null && $this->exemptions->forOnce($call) === null) {
				return $fault;
			}
		}
		return null;
	}

	private function checkOnce(OnceCall $call, bool $hasSucceeded): ?string
	{
		$writes = array_keys(preg_grep('/^(?!caller|pdo).*WRITE/', $call->steps));
		if ($call->id->read($this->database->other) === null) {
			if (array_intersect($writes, $this->outcome->committed) !== []) {
				return 'a write commits without its ID';
			}
			return $hasSucceeded && $call->isOutermost ? 'once() succeeds without a commit' : null;
		}
		if (!$call->hasReturned && $this->exemptions->forIdOfFailedCallback() === null) {
			return 'the ID of a failed callback commits';
		}
		$missing = array_diff($writes, array_keys($this->outcome->errors), $this->outcome->committed);
		$mayUndoItsWrites = $call->hasStep('/^(ROLLBACK TO a|once)$/');
		return $missing !== [] && !$mayUndoItsWrites ? 'an ID commits without its writes' : null;
	}

	/** A job that nobody has overtaken commits the same rows as without the fence, or else gets an error. */
	private function checkHolder(): ?string
	{
		$fenced = $this->outcome;
		if (count($fenced->overtaken) > 0 || $this->setUp->isPlainPhp) {
			return null;
		}
		if (in_array('rejected', $fenced->errors, true)) {
			return 'a holder is rejected';
		}
		// A CountingPdo does not pass every begin on.
		if ($fenced->endsWithSuccessful('begin') && !$fenced->state->isOpen && !$this->setUp->hasSubclass) {
			return 'a begin succeeds without beginning';
		}
		$unfenced = $this->runWithoutFence();
		$jobsErrors = array_diff_key($fenced->errors, preg_grep('/^successor(?! during)/', $fenced->steps));
		$hasNewError = array_diff_assoc($jobsErrors, $unfenced->errors) !== [];
		if ($hasNewError || $this->exemptions->forMissingError($unfenced) !== null) {
			return null;
		}
		if ($fenced->committed !== $unfenced->committed) {
			$this->difference = 'committed rows';
			return $this->exemptions->forOtherRows() === null ? 'a holder silently commits other rows' : null;
		}
		if ($fenced->state->uncommitted !== $unfenced->state->uncommitted) {
			$this->difference = 'uncommitted rows';
		}
		return null;
	}

	/** The worker's next job works, if it would work without the fence. */
	private function checkNextJob(int $start): ?string
	{
		if (self::worksFrom($start, $this->outcome) || $this->exemptions->forNextJob() !== null) {
			return null;
		}
		return self::worksFrom($start, $this->runWithoutFence()) ? 'the next job is harmed' : null;
	}

	/** Whether every step succeeds, and every write commits unless a rollback follows it. */
	private static function worksFrom(int $start, Outcome $outcome): bool
	{
		foreach (array_slice($outcome->steps, $start, preserve_keys: true) as $position => $step) {
			$shouldCommit = str_ends_with($step, 'WRITE') && $outcome->steps[$position + 1] !== 'rollBack';
			if (isset($outcome->errors[$position]) || $shouldCommit !== $outcome->hasCommitted($position)) {
				return false;
			}
		}
		return true;
	}

	private function runWithoutFence(): Outcome
	{
		return Runner::run($this->database, $this->outcome->steps, isFenced: false);
	}
}
