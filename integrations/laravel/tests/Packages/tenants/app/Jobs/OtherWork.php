<?php

declare(strict_types=1);

namespace App\Jobs;

use App\Seats;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Cache;

/** Books a seat, or only uses the store of the sessions. */
class OtherWork implements ShouldQueue
{
	use Queueable;

	public int $tries = 20;

	public function __construct(public string $kind, public int|string $tenantId, public int $booking)
	{
	}

	public function handle(): void
	{
		if ($this->kind === 'seat') {
			Seats::book(1, $this->tenantId, $this->booking);
		} else {
			Cache::store('redis')->get('rates');
		}
	}
}
