<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Frontends;

use Closure;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\HasFence;
use RedisLock\Tests\Transactions\Databases\Database;

final class LaravelJob implements ShouldQueue
{
	use HasFence;
	use Queueable;

	/** @var Closure(self): void static, because the queue serializes the job */
	public static Closure $body;

	public function middleware(): array
	{
		return [Fenced::writes(Database::LOCK)];
	}

	public function handle(): void
	{
		(self::$body)($this);
	}
}
