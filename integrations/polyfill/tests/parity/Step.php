<?php

declare(strict_types=1);

namespace RedisLock\Parity;

/** One line of a program. */
final class Step
{
	/** Times are in this unit, which is so many seconds that the real duration of a program does not matter. */
	public const UNIT = 600.0;
	/** Time passes in whole units, so it never ends up near the end of a lease. */
	public const TTL = 10.5;
	public const LONG_TTL = 20.5;
	public const MIN_HOLD = 4.5;

	/** The owner token that any object may pass to acquire(). */
	public const SHARED_TOKEN = 'ours';

	public const RELEASES = ['release', 'hold', 'permit_release', 'permit_hold'];

	/**
	 * @param string $who an object such as A; "client"; "time"; or "callback", which ends the innermost one
	 * @param string $call a method. Objects also have "destroy", time has "passes" and "passesInRedis", and a
	 *     callback has "returns" and "throws"
	 * @param array<string, mixed> $arguments by name. "tokenOf" stands for the last owner token of that object
	 */
	public function __construct(
		public readonly string $who,
		public readonly string $call,
		public readonly array $arguments = [],
		public readonly ?Fault $fault = null,
	) {
	}

	public function with(?Fault $fault): self
	{
		return new self($this->who, $this->call, $this->arguments, $fault);
	}

	public function __toString(): string
	{
		$arguments = [];
		foreach ($this->arguments as $name => $value) {
			$arguments[] = "$name: " . json_encode($value);
		}
		return "$this->who $this->call(" . implode(', ', $arguments) . ')' . ($this->fault ? "  [$this->fault]" : '');
	}
}
