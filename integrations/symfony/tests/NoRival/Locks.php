<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Closure;
use RedisLock\Symfony\Messenger\MessageLock;

/** All that differs between a program with the bundle and one without it. */
interface Locks
{
	/** Runs a handler's work under the lock of its message. */
	public function handle(string $name, ?MessageLock $lock, Closure $work): void;

	/** The work flushes by itself. */
	public function run(string $name, Closure $work): void;

	public function once(string $id, Closure $work): bool;

	/** Does what the process would do by itself within some seconds of the loss of its locks. */
	public function noticeLoss(): void;
}
