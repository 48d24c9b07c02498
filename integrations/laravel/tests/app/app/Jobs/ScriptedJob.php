<?php
declare(strict_types=1);

namespace App\Jobs;

use Closure;
use Illuminate\Bus\Batchable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use RedisLock\Laravel\HasFence;

/** Runs a closure of the test, so its worker must be the test's own process. */
class ScriptedJob implements ShouldQueue
{
	use Batchable;
	use HasFence;
	use Queueable;

	/** Each a job's work, its middleware and its failed(). */
	public static array $scripts = [];

	public static mixed $result = null;

	public int $script;

	public function __construct(Closure $work, array $middleware, public mixed $data = null, ?Closure $failed = null)
	{
		$this->script = array_push(self::$scripts, [$work, $middleware, $failed]) - 1;
	}

	public function middleware(): array
	{
		return self::$scripts[$this->script][1];
	}

	public function handle(): void
	{
		self::$result = self::$scripts[$this->script][0]($this);
	}

	public function failed($problem): void
	{
		self::$scripts[$this->script][2]?->__invoke($problem);
	}
}
