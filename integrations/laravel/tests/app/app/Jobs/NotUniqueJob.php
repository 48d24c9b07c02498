<?php
declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use LogicException;

/** Laravel never calls its uniqueId(). */
final class NotUniqueJob implements ShouldQueue
{
	use Queueable;

	public function uniqueId(): string
	{
		throw new LogicException('This job takes no lock');
	}
}
