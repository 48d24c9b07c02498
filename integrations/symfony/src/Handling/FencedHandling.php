<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use RedisLock\Pdo\Writes\Scope;
use RedisLock\Symfony\Support\Connections;
use RuntimeException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Throwable;

/**
 * One pass through the bus under a scope. It holds back the acknowledgements of a batch until the end, because each of
 * them releases a lock. A successor could then cause the rest of the batch, or the commit of doctrine_transaction, to
 * be rejected.
 *
 * @internal
 */
final class FencedHandling
{
	/** @var list<array{AckStamp, Envelope, ?Throwable, bool}> the last says that the message's work was committed */
	public array $acknowledgements = [];

	public function __construct(private readonly Scope $scope, private readonly Connections $connections)
	{
	}

	public function acknowledge(AckStamp $stamp, Envelope $envelope, ?Throwable $problem): void
	{
		$isCommitted = $this->scope->refusal() === null && !$this->connections->isInTransaction();
		$this->acknowledgements[] = [$stamp, $envelope, $problem, $isCommitted];
	}

	/** @param Throwable|null $failure what the bus threw, which has rolled its transaction back */
	public function sendAcknowledgements(?Throwable $failure): void
	{
		// Wrap the failure, because a worker retries the envelope that an exception carries, which belongs to another
		// message.
		$cause = $this->scope->refusal() ?? ($failure === null
			? null
			: new RuntimeException("The batch was not committed: {$failure->getMessage()}", 0, $failure));
		foreach ($this->acknowledgements as [$stamp, $envelope, $problem, $isCommitted]) {
			if ($cause === null || $isCommitted) {
				$stamp->ack($envelope, $problem);
			} else {
				$stamp->ack($envelope->withoutAll(HandledStamp::class), $problem ?? $cause);
			}
		}
	}
}
