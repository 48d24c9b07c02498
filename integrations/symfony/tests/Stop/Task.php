<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Stop;

use Closure;
use RedisLock\Symfony\Messenger\MessageLock;

/** A message that carries its work, and the handler of such messages. */
class Task
{
	public function __construct(private readonly Closure $work)
	{
	}

	public static function handler(): self
	{
		return new self(static fn () => null);
	}

	public function handle(self $message, ?MessageLock $lock = null): void
	{
		($message->work)($lock);
	}
}
