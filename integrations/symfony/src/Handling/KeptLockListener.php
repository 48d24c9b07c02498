<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Psr\Log\LoggerInterface;
use RedisLock;
use RedisLock\Common\Support\Printable;
use RedisLock\Symfony\Messenger\KeptLockStamp;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageRetriedEvent;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Throwable;

/**
 * With keepForRetry, decides about the lock of a message whose handler has failed: it goes with the message into its
 * retry, and its lease is renewed for the time until then; or, if there is no retry, it is given back.
 *
 * @internal
 */
final class KeptLockListener implements EventSubscriberInterface
{
	/** How many seconds after its delay a retry may come: doctrine:// rounds up, and a worker looks and sleeps by the second. */
	private const LATE = 10.0;

	public function __construct(private readonly KeptLocks $keptLocks, private readonly ?LoggerInterface $logger = null)
	{
	}

	public static function getSubscribedEvents(): array
	{
		return [
			// Messenger decides about the retry at 100, and sends it. The failure transport gets the message at -100.
			WorkerMessageFailedEvent::class => [['beforeRetry', 150], ['afterRetry', 50]],
			WorkerMessageRetriedEvent::class => 'onRetry',
		];
	}

	public function beforeRetry(WorkerMessageFailedEvent $event): void
	{
		foreach ($this->keptLocks->of($event->getEnvelope()->getMessage()) as $held) {
			$token = $held->mutex->token();
			if ($token !== null) {
				$event->addStamps(new KeptLockStamp($held->lock->name, $token, (int) $held->mutex->fence()));
			}
		}
	}

	public function onRetry(WorkerMessageRetriedEvent $event): void
	{
		$envelope = $event->getEnvelope();
		$message = $envelope->getMessage();
		$delay = ($envelope->last(DelayStamp::class)?->getDelay() ?? 0) / 1000;
		$hasFailed = false;
		foreach ($this->keptLocks->remove($message) as $held) {
			if ($hasFailed) {
				$this->keepWithoutRenewal($held, $message);
			} else {
				$hasFailed = !$this->keep($held, $message, $delay);
			}
		}
	}

	/** Skips the renewal after a failure, because each further lock would wait for Redis again. */
	private function keepWithoutRenewal(HeldLock $held, object $message): void
	{
		if ($held->mutex->isHeld()) {
			$held->mutex->detach();
		}
		$this->logger?->warning(
			'Message {class}: lock "{lock}" was not renewed for the retry, because the renewal of another lock has '
				. 'failed. It expires with its TTL.',
			['class' => $message::class, 'lock' => Printable::text($held->lock->name)],
		);
	}

	/** @return bool false if Redis has failed */
	private function keep(HeldLock $held, object $message, float|int $until): bool
	{
		$context = ['class' => $message::class, 'lock' => Printable::text($held->lock->name), 'delay_s' => $until];
		try {
			$kept = $held->renew(min(RedisLock::MAX_TTL, $until + max($held->ttl, self::LATE)));
			// No longer this process's: its end must not give it back.
			$held->mutex->isHeld() && $held->mutex->detach();
		} catch (Throwable $failure) {
			$held->mutex->isHeld() && $held->mutex->detach();
			$this->logger?->warning(
				'Message {class}: the lease of lock "{lock}" could not be renewed for the retry in {delay_s} s: {problem}',
				$context + ['problem' => Printable::text($failure->getMessage()), 'exception' => $failure],
			);
			return false;
		}
		$this->logger?->info($kept
			? 'Message {class}: lock "{lock}" is kept for the retry in {delay_s} s.'
			: 'Message {class}: lock "{lock}" was lost before the retry.', $context);
		return true;
	}

	public function afterRetry(WorkerMessageFailedEvent $event): void
	{
		$message = $event->getEnvelope()->getMessage();
		foreach ($this->keptLocks->remove($message) as $held) {
			$this->release($held, $message);
		}
	}

	private function release(HeldLock $held, object $message): void
	{
		$context = ['class' => $message::class, 'lock' => Printable::text($held->lock->name)];
		try {
			$held->release();
			$this->logger?->info(
				'Message {class}: lock "{lock}" was released, because the message will not be retried.',
				$context,
			);
		} catch (Throwable $failure) {
			$this->logger?->warning(
				'Message {class}: lock "{lock}" could not be released: {problem}',
				$context + ['problem' => Printable::text($failure->getMessage()), 'exception' => $failure],
			);
		}
	}
}
