<?php
declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;

/** Gets its middleware from through(). */
final class PlainJob implements ShouldQueue
{
	use Plays;
	use Queueable;

	public int $tries = 1;
}
