<?php

declare(strict_types=1);

namespace RedisLock\Tool\Run;

use Closure;
use RedisLock\Client;
use RedisLock\FailureException;
use RedisLock\Internal;

/**
 * Finds out whether an eviction may hide that somebody else has taken or broken our lost lock. Another holder or an
 * operator leaves a larger fencing token behind, but Redis can evict that token. A missing token therefore only proves
 * something if its server has evicted no keys.
 */
final class Evictions
{
	/** Runs INFO inside a script, because proxies refuse INFO, but pass a script on to the server that has its key. */
	private const SCRIPT = "return redis.call('GET', KEYS[1]) or {redis.call('INFO', 'stats')}";

	/** @param Closure(): bool $hasTimeForCall */
	public function __construct(
		private readonly Client $client,
		private readonly string $name,
		private readonly Closure $hasTimeForCall,
	) {
	}

	/**
	 * @param array{fence: ?int, nodes?: array<string, ?string>} $state what inspect() has just returned
	 * @param int $own the fencing token of the lost lock
	 * @return string|null the reason, or null if no eviction can have hidden a rival
	 */
	public function whyRivalMayBeHidden(array $state, int $own): ?string
	{
		$addresses = array_column(Internal::servers($this->client), 'address');
		// Trust a stored token only on a single server. On a quorum, it may come from a node that the rival has not
		// reached.
		if ($state['fence'] !== null && count($addresses) === 1) {
			return null;
		}
		$key = Internal::keys(Internal::settings($this->client)['prefix'], $this->name)['fence'];
		// Ask a majority of the nodes. A rival must have reached a majority, and any two majorities share a node.
		$needed = intdiv(count($addresses), 2) + 1;
		$spare = count($addresses) - $needed;
		// Put the nodes that have just failed at the end, because the job runs without its lock while we wait for them.
		$failed = array_keys(array_filter($state['nodes'] ?? []));
		$doubt = null;
		foreach ([...array_diff($addresses, $failed), ...$failed] as $address) {
			if (!($this->hasTimeForCall)()) {
				break;
			}
			$answer = $this->ask(Internal::owner($this->client, $key) ?? $address, $key, $own);
			if ($answer === null && --$needed === 0) {
				return null;
			}
			$doubt ??= $answer;
			if ($answer !== null && --$spare < 0) {
				break;
			}
		}
		return $doubt ?? 'too little time was left to ask whether Redis has evicted keys';
	}

	/** @return string|null why this server cannot rule out a rival */
	private function ask(string $address, string $key, int $own): ?string
	{
		try {
			[$reply] = Internal::send($this->client, $address, false, [['EVAL', self::SCRIPT, '1', $key]], 0.0);
		} catch (FailureException $failure) {
			$reply = $failure;
		}
		if (is_string($reply)) {
			return (int) $reply > $own ? 'somebody else has taken or broken it' : null;
		}
		if (is_array($reply) && preg_match('/^evicted_keys:(\d+)/m', (string) ($reply[0] ?? ''), $evicted) === 1) {
			return $evicted[1] === '0'
				? null
				: 'Redis has evicted keys, so it may have forgotten another holder or a forced release';
		}
		return 'INFO, which needs the +info permission, did not tell whether Redis has evicted keys'
			. ($reply instanceof FailureException ? ": {$reply->getMessage()}" : '');
	}
}
