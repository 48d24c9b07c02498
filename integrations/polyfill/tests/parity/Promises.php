<?php

declare(strict_types=1);

namespace RedisLock\Parity;

/** Checks one run against docs/reference/api.md and docs/reference/guarantees.md, because all implementations can be wrong alike. */
final class Promises
{
	/** @var array<string, int> the largest fencing token of each lock */
	private array $fences = [];
	/** @var array<string, true> objects whose lock may have been taken away without their knowledge */
	private array $robbed = [];
	/** @var array<string, string> the owner token that each object has had last */
	private array $tokens = [];
	/** @var array<string, array<string, true>> for each owner token, the objects that have not detached it */
	private array $owners = [];
	/** @var array<string, true> owner tokens that attach() was given while another object still had them */
	private array $contested = [];
	/** @var array<string, true> owner tokens that may stay in Redis after all objects are destroyed */
	private array $mayRemain = ['minHold' => true];

	private function __construct(private readonly Program $program)
	{
	}

	/**
	 * @param list<Outcome> $run
	 * @return ?array{int, string} the first step that breaks a promise, and how
	 */
	public static function findBroken(Program $program, array $run): ?array
	{
		$self = new self($program);
		foreach ($run as $i => $outcome) {
			$self->note($outcome, $run[$i - 1] ?? null);
			$broken = $self->checkFences($outcome) ?? $self->checkHolders($outcome) ?? $self->checkCall($outcome)
				?? ($i === count($run) - 1 ? $self->checkRemains($outcome) : null);
			if ($broken !== null) {
				return [$i, $broken];
			}
		}
		return null;
	}

	private function note(Outcome $outcome, ?Outcome $before): void
	{
		[$step, $who] = [$outcome->step, $outcome->subject];
		if ($outcome->fences !== null && $step->call !== 'guard') {
			unset($this->robbed[$who]);
		}
		$breaksLocks = $step->who === 'client' && $step->call !== 'renew' || $step->call === 'passesInRedis';
		if ($breaksLocks || in_array(Fault::REPLY_LOST_AND_EXPIRY, $outcome->fates, true)) {
			$this->robbed += array_fill_keys(array_keys($outcome->held), true);
		}
		if ($step->call === 'attach') {
			$token = $this->tokens[$step->arguments['tokenOf'] ?? ''] ?? '';
			if (array_diff_key($this->owners[$token] ?? [], [$who => true]) !== []) {
				$this->contested[$token] = $this->mayRemain[$token] = true;
			} elseif ($outcome->fences !== null && $token !== Step::SHARED_TOKEN && !isset($this->contested[$token])) {
				unset($this->mayRemain[$token]);
			} elseif ($outcome->hasUnansweredCommand()) {
				// Its earlier fencing token may be outdated now.
				$this->mayRemain[$token] = true;
			}
		}
		if ($step->call === 'detach' && isset($before->held[$who])) {
			$this->mayRemain[$outcome->result] = true;
			unset($this->owners[$outcome->result][$who]);
		}
		if ($step->call === 'acquire' && isset($step->arguments['token']) && $outcome->hasUnansweredCommand()) {
			$this->mayRemain[Step::SHARED_TOKEN] = true;
		}
		foreach (array_filter(array_map(fn (array $held) => $held['token'], $outcome->held)) as $holder => $token) {
			$this->tokens[$holder] = $token;
			$this->owners[$token][$holder] = true;
		}
	}

	private function checkFences(Outcome $outcome): ?string
	{
		if ($outcome->fences === null || $outcome->step->call === 'guard') {
			return null;
		}
		// docs/reference/api.md has this limit: Redis takes the fencing token of an attach() for that of an earlier
		// send.
		$mayRepeat = $outcome->step->call === 'upgrade' && isset($this->contested[$this->tokens[$outcome->subject]]);
		foreach ($this->program->names($outcome->subject) as $name) {
			$fence = $outcome->fences[$name] ?? $outcome->fences;
			if ($fence < ($this->fences[$name] ?? 0) + ($mayRepeat ? 0 : 1)) {
				return 'a fencing token is not larger than the previous one';
			}
			$this->fences[$name] = $fence;
		}
		return isset($outcome->held[$outcome->subject]) ? null : 'isHeld() is false after a fencing token was returned';
	}

	private function checkHolders(Outcome $outcome): ?string
	{
		foreach (array_diff_key($outcome->held, $this->robbed) as $who => $held) {
			foreach (isset($this->contested[$held['token'] ?? '']) ? [] : $this->program->names($who) as $name) {
				$stored = array_column($outcome->stored[$name], 'remaining', 'token');
				if (($stored[$held['token'] ?? 'unseen'] ?? -1) < $held['remaining']) {
					return 'an object counts on a lease that Redis does not have';
				}
			}
		}
		// Readers have no limit.
		$limit = max(array_map(fn (array $object) => $object[1]['limit'] ?? INF, $this->program->objects));
		$permits = array_sum(array_column($outcome->stored['x'] ?? [], 'permits'));
		return $permits > $limit ? 'a semaphore is over its limit' : null;
	}

	private function checkCall(Outcome $outcome): ?string
	{
		$isRefusal = $outcome->result === 'ServerException' && !$outcome->hasUnansweredCommand();
		return match (true) {
			$outcome->hasFailed() && $outcome->fates === [] => 'a call fails without a fault',
			// A set sends several commands, and its exception may only be about the last one.
			$outcome->hidesUncertainty() && !$this->program->isSet($outcome->subject)
				=> 'a ServerException hides that an earlier command may have run',
			$outcome->step->call === 'release' && !$isRefusal && isset($outcome->held[$outcome->subject ?? ''])
				=> 'isHeld() is true after release()',
			default => null,
		};
	}

	private function checkRemains(Outcome $outcome): ?string
	{
		$tokens = array_column(array_merge(...array_values($outcome->stored)), 'token');
		return array_diff($tokens, array_keys($this->mayRemain)) === [] ? null : 'a lock outlives all objects';
	}
}
