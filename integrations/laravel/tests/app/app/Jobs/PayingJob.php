<?php

declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;

/** Writes a note, and then finds that it cannot pay. Without an order, it is the chain's next job, which ships. */
final class PayingJob implements ShouldQueue
{
	use Queueable;

	public int $tries = 3;

	public function __construct(public ?string $order = null)
	{
	}

	public function middleware(): array
	{
		return [Fenced::writes('order')];
	}

	public function handle(): void
	{
		if ($this->order === null) {
			DB::table('notes')->insert(['body' => 'shipped']);
			return;
		}
		Fenced::once($this->order, function (): void {
			DB::table('notes')->insert(['body' => 'ordered']);
			$this->release();
		});
	}
}
