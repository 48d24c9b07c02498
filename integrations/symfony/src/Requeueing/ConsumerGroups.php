<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

/**
 * Finds out whether other consumer groups read a transport's Redis stream. Each of them would handle a requeued copy.
 * No method of the transport reveals its stream or its connection, so this reads private properties.
 *
 * @internal
 */
final class ConsumerGroups
{
	private const TRANSPORT = 'Symfony\Component\Messenger\Bridge\Redis\Transport\RedisTransport';
	private const CONNECTION = "\0Symfony\\Component\\Messenger\\Bridge\\Redis\\Transport\\Connection\0";

	public static function areSeveral(object $transport): bool
	{
		foreach (Decorated::propertiesOf(self::TRANSPORT, $transport) as $properties) {
			$connection = $properties["\0" . self::TRANSPORT . "\0connection"] ?? null;
			if ($connection !== null && self::isShared(get_mangled_object_vars($connection))) {
				return true;
			}
		}
		return false;
	}

	/** @param array<string, mixed> $connection its properties */
	private static function isShared(array $connection): bool
	{
		$option = static fn (string $name): mixed => $connection[self::CONNECTION . $name] ?? null;
		// Symfony refuses a second group if the transport deletes entries.
		if ($option('deleteAfterAck') || $option('deleteAfterReject')) {
			return false;
		}
		// The property that has the Redis client differs between the bridge's versions.
		foreach ($connection as $redis) {
			if (is_object($redis) && is_callable([$redis, 'xinfo'])) {
				$groups = $redis->xinfo('GROUPS', $option('stream'));
				return !is_array($groups) || count($groups) > 1;
			}
		}
		return true;
	}
}
