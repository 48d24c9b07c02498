<?php

declare(strict_types=1);

namespace App\Jobs;

use App\Models\Counter;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use RedisLock\Laravel\Fenced;

final class Deposit implements ShouldQueue
{
	use Queueable;

	public function __construct(public Counter $counter)
	{
	}

	public function middleware(): array
	{
		return [Fenced::writes("counter:{$this->counter->id}")];
	}

	public function handle(): void
	{
		$this->counter->n++;
		$this->counter->save();
	}
}
