<?php

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\HasFence;

final class FencedJob implements ShouldQueue
{
	use HasFence;
	use Queueable;

	public function middleware(): array
	{
		return [new Fenced('account:7')];
	}

	public function handle(): void
	{
		$this->fencedTransaction(fn () => DB::statement("CREATE TABLE result AS SELECT {$this->fence()} AS fence"));
		passthru('php artisan redislock ls --held --json >listed.json');
	}
}
