<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

/** Finds the Limit, if there is one, that exempts a sequence from a promise. */
final class Exemptions
{
	public function __construct(private readonly SetUp $setUp, private readonly Outcome $outcome)
	{
	}

	/** @return list<string> the limits that will also exempt the sequence after further steps */
	public function lasting(): array
	{
		$limits = [$this->forAllStaleWrites(), $this->forNextJob()];
		foreach ($this->outcome->onceCalls as $call) {
			$limits[] = $this->forOnce($call);
		}
		return array_values(array_unique(array_column(array_filter($limits), 'name')));
	}

	public function forStaleWrite(int $row): ?Limit
	{
		return match (true) {
			in_array($row, $this->outcome->committedOnPdo, true) => Limit::CommitOnPdo,
			$this->outcome->steps[$row] === 'BEGIN; WRITE' && $this->setUp->driver === 'mysql' =>
				Limit::ScriptCommitsClaim,
			default => $this->forAllStaleWrites(),
		};
	}

	/** For a holder that has no error where the same steps without the fence have one. */
	public function forMissingError(Outcome $unfenced): ?Limit
	{
		$missing = array_diff_assoc($unfenced->errors, $this->outcome->errors);
		$steps = array_intersect_key($this->outcome->steps, $missing);
		return match (true) {
			$steps === [] => null,
			$this->mayHaveDiscardedResult() => Limit::DiscardedResult,
			// On a database server, a commit that only succeeds with the fence would hide that the writes are lost.
			$this->setUp->driver !== 'sqlite' && reset($steps) === 'commit' => null,
			default => Limit::PdoIsMistaken,
		};
	}

	/** For a holder that commits other rows than the same steps without the fence. */
	public function forOtherRows(): ?Limit
	{
		return match (true) {
			$this->matches('/(WRITE|ORPHAN|OVERFLOW).*commit => /i') => Limit::FailedCommit,
			$this->matches('/WRITE; DUPLICATE => /') => Limit::FailedScript,
			$this->matches('/unread WRITE/') => Limit::UnreadReturning,
			$this->mayHaveDiscardedResult() => Limit::DiscardedResult,
			$this->hasCallbackWith('/rollback/i') => Limit::CallbackEndsTransaction,
			default => null,
		};
	}

	public function forOnce(OnceCall $call): ?Limit
	{
		$bypassesFence = $call->hasStep('/^(caller|pdo): (begin|commit|rollback)/i');
		return $bypassesFence || $this->endsPlainOnce() ? Limit::CallbackEndsTransaction : null;
	}

	public function forIdOfFailedCallback(): ?Limit
	{
		$isUnread = in_array(true, array_column($this->outcome->onceCalls, 'leftResultUnread'), true);
		return $isUnread && $this->setUp->isPlainPhp && $this->setUp->driver === 'mysql'
			? Limit::UnreadResultInPlainOnce
			: null;
	}

	public function forNextJob(): ?Limit
	{
		return $this->endsPlainOnce() ? Limit::CallbackEndsTransaction : $this->forIdOfFailedCallback();
	}

	public function forAllStaleWrites(): ?Limit
	{
		return match (true) {
			$this->matches('/pdo: (commit|rollBack),.*pdo: begin/') => Limit::UnseenEndAndBegin,
			$this->endsPlainOnce() => Limit::CallbackEndsTransaction,
			default => null,
		};
	}

	private function mayHaveDiscardedResult(): bool
	{
		return $this->setUp->driver === 'mysql' && $this->matches('/unread,((?!closeCursor).)* => fails/');
	}

	private function endsPlainOnce(): bool
	{
		return $this->setUp->isPlainPhp
			&& $this->hasCallbackWith('/commit|rollback|release|begin|DEADLOCK|DDL|reconnect/i');
	}

	private function hasCallbackWith(string $pattern): bool
	{
		return array_filter($this->outcome->onceCalls, static fn (OnceCall $call) => $call->hasStep($pattern)) !== [];
	}

	private function matches(string $pattern): bool
	{
		return preg_match($pattern, $this->outcome->describe()) === 1;
	}
}
