<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use RedisLock\Symfony\Messenger\Locked;

/** Its lock's name need not be in a field, as when a method cuts a field or looks something up. */
#[Locked('{lockName}', keepForRetry: true, fenceWrites: true)]
final class TextTask extends Task
{
	private static string $text = 'a';

	public static function nameLock(string $name): void
	{
		self::$text = $name;
	}

	public function lockName(): string
	{
		return self::$text;
	}
}
