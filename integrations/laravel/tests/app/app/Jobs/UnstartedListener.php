<?php

declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldBeUniqueUntilProcessing;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Queue\Middleware\WithoutOverlapping;

/** A queued listener that is unique until processing, and waits for the lock "held". */
final class UnstartedListener implements ShouldQueue, ShouldBeUniqueUntilProcessing
{
	/** @return list<WithoutOverlapping> */
	public function middleware(): array
	{
		return [(new WithoutOverlapping('held'))->shared()->withPrefix('')];
	}

	public function handle(): void
	{
	}
}
