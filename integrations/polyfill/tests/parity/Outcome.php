<?php

declare(strict_types=1);

namespace RedisLock\Parity;

/** What one step did in one implementation. Owner tokens are numbered in the order in which objects showed them. */
final class Outcome
{
	/** The object that made the call, or whose callback ended. */
	public readonly ?string $subject;
	/** What the call returned, with "fence" for fencing tokens; or the class of its exception. */
	public readonly mixed $result;
	/** @var array<string, int>|int|null the fencing tokens of a set, or that of a lock */
	public readonly array|int|null $fences;
	/** @var array<string, array{token: ?string, remaining: int}> the objects whose isHeld() is true */
	public readonly array $held;
	/** @var array<string, list<array{token: string, remaining: int, permits: int, label: ?string}>> by lock */
	public readonly array $stored;

	/**
	 * @param array<string, mixed> $report of Actors
	 * @param list<string> $fates of Relay
	 * @param array<string, string> $tokens the names that owner tokens have been given in this run
	 */
	public function __construct(public readonly Step $step, array $report, public readonly array $fates, array &$tokens)
	{
		$held = $stored = [];
		foreach ($report['held'] as $who => ['token' => $token, 'remaining' => $remaining]) {
			$token = $token === null ? null : $tokens[$token] ??= 't' . count($tokens);
			$held[$who] = ['token' => $token, 'remaining' => (int) ($remaining / Step::UNIT)];
		}
		foreach ($report['locks'] as $name => $lock) {
			$stored[$name] = array_map(fn (array $holder) => [
				'token' => $holder['minHold'] ? 'minHold' : $tokens[$holder['token']] ?? 'unseen',
				'remaining' => (int) ($holder['remaining'] / Step::UNIT),
				'permits' => $holder['permits'] ?? 0,
				'label' => $holder['details']['label'] ?? null,
			], $lock['holders'] ?? ($lock['held'] ? [$lock] : []));
			sort($stored[$name]);
		}
		$result = $report['result'];
		$this->fences = is_int($result) || is_array($result) ? $result : null;
		$this->result = $this->fences !== null ? 'fence' : (is_string($result) ? $tokens[$result] ?? $result : $result);
		[$this->subject, $this->held, $this->stored] = [$report['subject'], $held, $stored];
	}

	public function hasFailed(): bool
	{
		return in_array($this->result, ['UncertainException', 'ServerException', 'ConnectionException'], true);
	}

	public function hasUnansweredCommand(): bool
	{
		return array_diff($this->fates, [Fault::PASSES, Fault::LOADING, Fault::NOREPLICAS]) !== [];
	}

	/** Whether the exception says that nothing ran, although something may have. */
	public function hidesUncertainty(): bool
	{
		return $this->result === 'ServerException' && $this->hasUnansweredCommand();
	}

	/** Everything that the implementations must agree on. */
	public function __toString(): string
	{
		$held = $stored = [];
		foreach ($this->held as $who => $holder) {
			$held[] = "$who $holder[token] for $holder[remaining]";
		}
		foreach ($this->stored as $name => $holders) {
			foreach ($holders as $holder) {
				$permits = $holder['permits'] > 0 ? " ($holder[permits] shared)" : '';
				$stored[] = rtrim("$name=$holder[token]$permits for $holder[remaining] $holder[label]");
			}
		}
		return json_encode($this->result) . '; held: ' . implode(', ', $held) . '; Redis: ' . implode(', ', $stored);
	}
}
