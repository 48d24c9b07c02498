<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use RedisLock\FailureException;
use RedisLock\LockProvider;
use RedisLock\MutexFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;

/**
 * Records and describes who holds the lock of a message.
 *
 * @internal
 */
final class Holder
{
	private const FINISHED = ', finished: minimum hold';

	public static function labelOf(Envelope $envelope): string
	{
		$id = $envelope->last(TransportMessageIdStamp::class)?->getId();
		return get_debug_type($envelope->getMessage()) . (is_scalar($id) ? " $id" : '');
	}

	/**
	 * Whether an earlier delivery of this message may have left the lock: its worker died, or could not release.
	 *
	 * @param string $holder the result of find()
	 */
	public static function mayBe(Envelope $envelope, string $holder): bool
	{
		// A retry has a new id. A transport that redelivers by itself keeps the id, and adds no stamp.
		return $envelope->last(RedeliveryStamp::class) !== null
			|| ($envelope->last(TransportMessageIdStamp::class) !== null
				&& str_starts_with($holder, self::labelOf($envelope) . ' (')
				&& !str_ends_with($holder, self::FINISHED . ')'));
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
			$holder['minHold'] ?? false ? self::FINISHED : '',
		));
	}
}
