<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Audit;

use RedisLock\Client;
use RedisLock\Symfony\ClientFactory;
use RedisLock\Symfony\Dsn;
use RedisLock\Symfony\Writes\Prefix;
use RedisLock\Worker\ClientSettings;
use RedisLock\Worker\Host;
use RedisLock\Worker\Report;

/**
 * Compares a Client service that the application has defined with the client that the bundle's settings describe.
 *
 * @internal
 */
final class OwnClient
{
	/**
	 * @param bool $forTool also where only `bin/console redislock` differs from the client. That command does not
	 *        adopt the client's values, because the lock of `run` would move in the middle of a deployment
	 * @return list<Report>
	 */
	public static function reports(Client $client, Settings $settings, bool $forTool): array
	{
		$dsn = $settings->dsn();
		$names = array_keys(ClientSettings::ARGUMENTS);
		$asked = array_map($settings->get(...), array_combine($names, $names));
		$asked['prefix'] ??= Dsn::parse($dsn)->prefix();
		$actual = ClientSettings::of($client);
		$expected = ClientSettings::of(ClientFactory::create($dsn, ...array_values($asked)));
		// A test that asks for a fake would reach the real servers.
		$expected += $dsn === 'in-memory' ? ['servers' => $dsn] : [];
		$asked['servers'] = $dsn === '' ? null : $dsn;
		$variable = Host::variable('REDISLOCK_PREFIX');
		if ($forTool && $asked['prefix'] === null && $variable !== false) {
			$expected['prefix'] = $variable;
		}
		$reports = [];
		foreach (array_diff_assoc(array_intersect_key($actual, $expected), $expected) as $name => $value) {
			if ($asked[$name] !== null || ($forTool && in_array($name, ['servers', 'prefix'], true))) {
				$reports[] = self::report($name, $value, $expected[$name]);
			}
		}
		$rows = (new Prefix((bool) $settings->get('fence_by_prefix'), $dsn, $asked['prefix']))->get();
		if ($rows !== null && $rows !== ($actual['prefix'] ?? $rows)) {
			$reports[] = new Report(
				'setting-ignored',
				"redislock.fence_by_prefix does not use the prefix of the application's own Client",
				"Set redislock.prefix to the client's prefix. "
					. 'The IDs that once() has recorded so far then no longer count.',
			);
		}
		return $reports;
	}

	private static function report(string $name, string $actual, string $expected): Report
	{
		return match ($name) {
			'servers' => new Report(
				'servers-differ',
				"the application's own Client ignores redislock.dsn, so bin/console redislock uses other servers",
				"The client has \"$actual\", and the command \"$expected\". Give both the same address, "
					. 'at a time when no `run` is active.',
			),
			'prefix' => new Report(
				'prefix-differs',
				"the application's own Client ignores redislock.prefix, so bin/console redislock uses other keys",
				"The client has \"$actual\", and the command \"$expected\". "
					. "Set redislock.prefix to the client's prefix, at a time when no `run` is active.",
			),
			default => new Report(
				'setting-ignored',
				"redislock.$name does not apply to the application's own Client",
				'Pass the value as the argument $' . ClientSettings::ARGUMENTS[$name]
					. ' of that service, or remove the setting.',
			),
		};
	}
}
