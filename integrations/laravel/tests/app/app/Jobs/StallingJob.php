<?php

declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Cache;
use Redis;
use RedisLock\Laravel\Fenced;

/** Has its locks on a server of their own, which stalls for good when the work is done. */
final class StallingJob implements ShouldQueue
{
	use Plays;
	use Queueable;

	public int $timeout = 14;

	public int $port;

	public string $dsnOptions = '';

	/** @var list<string> fenced, overlap or callback */
	public array $locks = [];

	public function middleware(): array
	{
		config(['cache.stores.redislock.servers' => "redis://127.0.0.1:$this->port$this->dsnOptions"]);
		app()->forgetInstance('cache.store');
		Cache::forgetDriver('redislock');
		$middleware = ['fenced' => new Fenced('a'), 'overlap' => new WithoutOverlapping('b')];
		return array_values(array_intersect_key($middleware, array_flip($this->locks)));
	}

	private function stall(): void
	{
		$redis = new Redis();
		$redis->connect('127.0.0.1', $this->port);
		$pause = fn () => $redis->rawCommand('CLIENT', 'PAUSE', '999000', 'WRITE');
		if (in_array('callback', $this->locks, true)) {
			Cache::lock('c', 100)->get($pause);
		} else {
			$pause();
		}
		$this->say('stalled');
	}
}
