<?php

declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Support\Text;

/** The settings that decide where a lock is stored. Credentials, timeouts and the order of servers are ignored. */
final class LockLocation
{
	/** @param list<array<string, mixed>> $servers the result of Internal::servers() */
	public function __construct(private readonly array $servers, private readonly string $prefix)
	{
	}

	public function hasSameLocks(self $other): bool
	{
		return $this->prefix === $other->prefix && $this->matches($other, ['sentinel', 'database']);
	}

	public function hasSameServers(self $other): bool
	{
		return $this->matches($other, ['sentinel']);
	}

	/** @return list<string> the addresses of all servers and seeds */
	public function addresses(): array
	{
		return array_merge(...array_map(self::addressesOf(...), $this->servers));
	}

	public function describe(): string
	{
		return $this->describeServers() . ' with the prefix "' . Text::printable($this->prefix) . '"';
	}

	public function describeServers(): string
	{
		$names = [];
		foreach ($this->servers as $server) {
			$names[] = ($server['sentinel'] === null ? '' : "the master \"$server[sentinel]\" of ")
				. implode(' or ', self::addressesOf($server))
				. ($server['database'] === 0 ? '' : " (database $server[database])");
		}
		return Text::printable(implode(', ', $names));
	}

	/** @param list<string> $options the DSN options that must be equal too */
	private function matches(self $other, array $options): bool
	{
		foreach ($this->servers as $server) {
			// One common sentinel or cluster node is enough, because it leads both clients to the same masters.
			if (array_intersect(self::identities($server, $options), $other->allIdentities($options)) === []) {
				return false;
			}
		}
		return count($this->servers) === count($other->servers);
	}

	/**
	 * @param list<string> $options
	 * @return list<string>
	 */
	private function allIdentities(array $options): array
	{
		return array_merge(...array_map(fn (array $one): array => self::identities($one, $options), $this->servers));
	}

	/**
	 * @param array<string, mixed> $server
	 * @param list<string> $options
	 * @return list<string> each address of the server, together with the values of these options
	 */
	private static function identities(array $server, array $options): array
	{
		$values = implode(' ', array_map(fn (string $option): string => (string) $server[$option], $options));
		$identity = fn (string $address): string => Loopback::normalize($address) . " $values";
		return array_map($identity, self::addressesOf($server));
	}

	/**
	 * @param array<string, mixed> $server
	 * @return list<string>
	 */
	private static function addressesOf(array $server): array
	{
		return array_values(array_unique([$server['address'], ...$server['seeds']]));
	}
}
