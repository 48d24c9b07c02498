<?php

declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/** Recognizes loopback addresses, which lead to a different server on each machine. It makes no DNS lookups. */
final class Loopback
{
	/** The usual spellings of the loopback interface. A connection to the unspecified address arrives there too. */
	private const USUAL = '/^((.+\.)?localhost|localhost[46]?(\.localdomain[46]?)?|ip6-(localhost|loopback)'
		. '|0(\.0){0,3}|127(\.0){0,2}\.1|::1?)$/D';

	/** @param list<string> $addresses each is HOST:PORT, or the path of a Unix socket */
	public static function isAll(array $addresses): bool
	{
		foreach ($addresses as $address) {
			if (preg_match('~^(/|127(\.\d+){1,3}:)~', self::normalize($address)) !== 1) {
				return false;
			}
		}
		return true;
	}

	/** Returns the canonical spelling of an address. The usual spellings of the loopback interface become 127.0.0.1. */
	public static function normalize(string $address): string
	{
		if (preg_match('~^\[?([^/]+?)\.?\]?(:\d+)$~D', $address, $parts) !== 1) {
			return $address;
		}
		$host = strtolower($parts[1]);
		$bytes = function_exists('inet_pton') ? inet_pton($host) : false;
		$host = (string) preg_replace('/^::ffff:(?=.*\.)/', '', $bytes === false ? $host : (string) inet_ntop($bytes));
		return (preg_match(self::USUAL, $host) === 1 ? '127.0.0.1' : $host) . $parts[2];
	}
}
