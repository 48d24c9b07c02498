<?php

declare(strict_types=1);

// The Laravel code of docs/reference/fenced-writes.md and docs/laravel/reference.md. Both pages are compared with this
// file, and RejectionRecipesTest runs it.

namespace RedisLock\Laravel\Tests\Recipes;

use Closure;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Configuration\Exceptions;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;

const SETTINGS = [
	'fence_connections' => ['main', 'billing'],
	'unfenced_tables' => ['audit_log'],
];

function logLostLocks(Exceptions $exceptions): void
{
	$exceptions->report(function (\Throwable $e): void {
		for (; $e !== null; $e = $e->getPrevious()) {
			if ($e instanceof \RedisLock\Pdo\StaleFenceException || $e instanceof \RedisLock\LostException) {
				\RedisLock\Pdo\Unfenced::run(fn () => DB::table('job_log')->insert(['message' => $e->getMessage()]));
				return;
			}
		}
	});
}

abstract class BillingJob implements ShouldQueue
{
	use Queueable;

	public static ?Closure $work = null;

	public int $tries = 2;

	public function __construct(public float $ttl = 3600.0)
	{
	}

	public function middleware(): array
	{
		return [Fenced::writes('bill')->expireAfter($this->ttl)];
	}

	protected function bill(): void
	{
		(self::$work)($this);
	}
}

final class LogsNothing extends BillingJob
{
	public function handle(): void
	{
		$this->bill();
	}
}

final class LogsWhenFailed extends BillingJob
{
	public function handle(): void
	{
		$this->bill();
	}

	public function failed(?\Throwable $e): void
	{
		if ($e instanceof \RedisLock\Pdo\StaleFenceException || $e instanceof \RedisLock\LostException) {
			DB::table('job_log')->insert(['message' => $e->getMessage()]);
		}
	}
}

final class LogsItself extends BillingJob
{
	public function handle(): void
	{
		try {
			$this->bill();
		} catch (\Throwable $e) {
			\RedisLock\Pdo\Unfenced::run(fn () => DB::table('job_log')->insert(['message' => $e->getMessage()]));

			throw $e;
		}
	}
}
