<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use RedisLock\FailureException;
use RedisLock\LockProvider;
use RedisLock\MutexFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;

/**
 * Records and describes who holds the lock of a message.
 *
 * @internal
 */
final class Holder
{
	public static function labelOf(Envelope $envelope): string
	{
		$id = $envelope->last(TransportMessageIdStamp::class)?->getId();
		return get_debug_type($envelope->getMessage()) . (is_scalar($id) ? " $id" : '');
	}

	/** For a log line, which is not worth failing a message for. */
	public static function find(MutexFactory $client, string $name): string
	{
		try {
			$lock = $client instanceof LockProvider ? $client->inspect($name, details: true) : [];
		} catch (FailureException) {
			return 'unknown';
		}
		$holder = $lock['holders'][0] ?? $lock;
		$details = $holder['details'] ?? null;
		return $details === null ? 'unknown' : ltrim(sprintf(
			'%s (pid %d on %s, since %s%s)',
			$details['label'],
			$details['pid'],
			$details['host'],
			gmdate('Y-m-d\TH:i:s\Z', (int) $details['since']),
			$holder['minHold'] ?? false ? ', finished: minimum hold' : '',
		));
	}
}
