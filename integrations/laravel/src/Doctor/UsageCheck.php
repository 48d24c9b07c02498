<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use RedisLock\Common\Console\Sources;
use RedisLock\Laravel\Writes\ConnectionName;
use RuntimeException;

/**
 * Finds the connections whose fence table the application's code uses, for the doctor command.
 *
 * @internal
 */
final class UsageCheck
{
	private const CALL = '/\b(Fenced::writes|new [\w\\\\]*Fenced|fenceWrites|fencedTransaction|Once::run)'
		. '\s*(\((?:[^()]++|(?2))*+\))(?=([^;]*->(?:fenceWrites|atMost)\b)?)/';

	/** A connection in quotes. A suffix such as "::direct" is no part of its key in the configuration. */
	private const NAME = '[\'"]([\w.-]+)(?:::(?:read|write|direct))?[\'"]';

	/** @return list<string> without those that only the running code knows */
	public static function connections(): array
	{
		$code = Sources::of(base_path());
		if (preg_match_all(self::CALL, $code, $calls, PREG_SET_ORDER | PREG_UNMATCHED_AS_NULL) === false) {
			throw new RuntimeException("The application's code could not be searched: " . preg_last_error_msg());
		}
		$default = [(string) config('database.default')];
		$fenced = (array) config('redislock.fence_connections') ?: $default;
		$names = str_contains($code, 'FencedRoute::') ? $fenced : [];
		foreach ($calls as [, $method, $arguments, $laterChoice]) {
			$names = [...$names, ...match (true) {
				str_contains((string) $method, 'Fenced') => $laterChoice === null ? $fenced : [],
				$method !== 'fenceWrites' => self::lastArgument((string) $arguments) ?? $default,
				preg_match('/^\(\s*(connections:\s*)?(true)?\s*\)$/i', (string) $arguments) === 1 => $fenced,
				default => preg_match_all('/' . self::NAME . '/', (string) $arguments, $named) ? $named[1] : [],
			}];
		}
		$names = array_map(ConnectionName::base(...), $names);
		return array_values(array_intersect(array_keys((array) config('database.connections')), $names));
	}

	/** @return list<string>|null null: the call seems to name no connection */
	private static function lastArgument(string $arguments): ?array
	{
		if (preg_match('/,\s*(?:connection:\s*)?' . self::NAME . '[\s,]*\)$/', $arguments, $named) === 1) {
			return [$named[1]];
		}
		return preg_match('/[(,]\s*connection:/', $arguments) === 1 ? [] : null;
	}
}
