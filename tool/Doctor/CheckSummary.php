<?php

declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/**
 * What `doctor --verbose` says about a check that found nothing. The JSON output lists Check::title() instead, which
 * must not change because scripts match it.
 */
final class CheckSummary
{
	public static function passed(Check $check): string
	{
		return match ($check::class) {
			AdminCheck::class => 'no mismatch between --admin-servers and --servers was found',
			ReachCheck::class => "every server is reachable and accepts the application's credentials",
			ProxyCheck::class => 'no proxy was detected in front of Redis',
			ServerCheck::class => 'the Redis version and mode are supported',
			FenceCheck::class => "the stored fencing tokens are valid and not ahead of the server's clock",
			TimeoutCheck::class => 'the Redis timeouts are short enough for the lock TTL',
			RightsCheck::class => 'the Redis user has all required permissions',
			OverrideCheck::class => 'php.ini selects no other locks',
			FrameworkCheck::class => "the framework's own checks found no problems",
			default => $check->title(),
		};
	}

	/** Names the check and says why it had nothing to examine. Returns null if the check did apply. */
	public static function skipped(Check $check, Patient $patient): ?string
	{
		$noServer = $patient->nodes === [] ? 'no usable Redis server was found' : null;
		$noInfo = $noServer ?? self::unless(
			count($patient->proxies) < count($patient->nodes),
			'this cannot be checked through a proxy',
		);
		[$subject, $reason] = match ($check::class) {
			ClassCheck::class => [
				'class conflicts',
				self::unless($patient->paths !== [], 'use --path to choose a folder to search'),
			],
			AdminCheck::class => [
				'--admin-servers',
				self::unless($patient->context->lockMasters() !== null, 'the option is not set') ?? $noServer,
			],
			SentinelCheck::class => [
				'Sentinel',
				self::unless($patient->masters->hasSentinels(), 'the DSN does not use Sentinel'),
			],
			ClusterCheck::class => [
				'cluster slots',
				$noInfo ?? self::unless($patient->masters->isCluster(), 'no Redis Cluster was detected'),
			],
			PersistenceCheck::class => [
				'persistence',
				self::unless(!$patient->quorum, 'quorum nodes do not need persistence') ?? $noInfo,
			],
			ReplicationCheck::class => [
				'replication',
				$noInfo ?? self::unless($patient->quorum || $patient->replicas !== [], 'no usable replica was found'),
			],
			QuorumCheck::class => ['quorum', self::unless($patient->quorum, 'no quorum is configured') ?? $noServer],
			LockCheck::class => [
				'test lock',
				$noServer ?? self::unless(!$patient->outOfService, 'too few quorum nodes are in service'),
			],
			ReachCheck::class => ['connections', $noServer],
			ProxyCheck::class => ['proxies', $noServer],
			TimeoutCheck::class => ['timeouts', $noServer],
			RightsCheck::class => ['permissions', $noServer],
			ServerCheck::class => ['Redis version', $noInfo],
			MemoryCheck::class => ['eviction', $noInfo],
			ClockCheck::class => ['clocks', $noInfo],
			FenceCheck::class => ['fencing tokens', $noInfo],
			default => ['', null],
		};
		return $reason === null ? null : "$subject: $reason";
	}

	private static function unless(bool $applies, string $reason): ?string
	{
		return $applies ? null : $reason;
	}
}
