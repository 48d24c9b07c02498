<?php

declare(strict_types=1);

namespace RedisLock\Parity;

/** What the network does to the commands of one step. */
final class Fault
{
	public const PASSES = 'passes';
	/** The connection closes before Redis has seen the command. */
	public const COMMAND_LOST = 'command lost';
	/** The connection closes after Redis has run the command. */
	public const REPLY_LOST = 'reply lost';
	/** The same, and all leases then expire in Redis. */
	public const REPLY_LOST_AND_EXPIRY = 'reply lost and leases expire';
	/** Redis answers with an error that a client may retry, as after a restart. */
	public const LOADING = 'LOADING';
	/** Redis answers with an error that is final. */
	public const NOREPLICAS = 'NOREPLICAS';

	/**
	 * A fault names scripts instead of counting commands, because the implementations clean up in different ways.
	 *
	 * @param list<string> $scripts of src/lua
	 * @param string $name of the lock
	 * @param string $first what happens to the first of those commands
	 * @param string $repeats what happens to all the others
	 */
	public function __construct(
		public readonly array $scripts,
		public readonly string $name,
		public readonly string $first,
		public readonly string $repeats,
	) {
	}

	public function __toString(): string
	{
		return implode('|', $this->scripts) . " on $this->name: $this->first, then $this->repeats";
	}
}
