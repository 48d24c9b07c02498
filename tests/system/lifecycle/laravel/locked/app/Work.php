<?php

declare(strict_types=1);

namespace App;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;

final class Work implements ShouldQueue
{
	use Queueable;

	public function __construct(public int $id)
	{
		// Every other job stores its middleware in the queue, as a queued listener does.
		if ($id % 2 === 0) {
			$this->through($this->middleware());
		}
	}

	public function middleware(): array
	{
		return $this->middleware === [] ? [Fenced::writes('account')->releaseAfter(1)] : [];
	}

	/** Without once(), which would hide a second delivery. */
	public function handle(): void
	{
		DB::table('effects')->insert(['id' => $this->id]);
	}
}
