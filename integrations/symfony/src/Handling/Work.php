<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use RedisLock\Common\Support\Printable;
use RedisLock\Symfony\Messenger\SkipEntityReloadStamp;
use RedisLock\Symfony\Requeueing\MessageLabel;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\NoAutoAckStamp;

/**
 * What a lock is acquired for: a message, or a callback of Fenced::run().
 *
 * @internal
 */
final class Work
{
	private function __construct(
		public readonly ?Envelope $envelope,
		public readonly ?Closure $callback = null,
		private readonly string $label = '',
	) {
	}

	public static function ofMessage(Envelope $envelope): self
	{
		return new self($envelope);
	}

	public static function ofCallback(Closure $callback, string $label): self
	{
		return new self(null, $callback, $label);
	}

	/** Whether a batch handler has only put the message aside, and acknowledges it later. */
	public static function waitsInBatch(mixed $handled): bool
	{
		return $handled instanceof Envelope && $handled->last(NoAutoAckStamp::class) !== null;
	}

	/** The object whose properties tell the reload what the work is about. */
	public function subject(): object
	{
		return $this->envelope?->getMessage() ?? $this;
	}

	public function skipsReload(): bool
	{
		return $this->envelope?->last(SkipEntityReloadStamp::class) !== null;
	}

	public function isInWorker(): bool
	{
		return $this->envelope?->last(ConsumedByWorkerStamp::class) !== null;
	}

	/** Returns the label for the lock's holder details. */
	public function label(): string
	{
		return $this->envelope === null ? $this->label : MessageLabel::of($this->envelope);
	}

	/** Names the work in the text of an exception or a warning. */
	public function name(): string
	{
		return $this->envelope === null ? "the callback at $this->label" : get_debug_type($this->subject());
	}

	/** @return array<string, string> */
	public function logContext(): array
	{
		$class = ['class' => $this->subject()::class];
		return $this->envelope === null ? $class + ['callback' => Printable::text($this->label)] : $class;
	}
}
