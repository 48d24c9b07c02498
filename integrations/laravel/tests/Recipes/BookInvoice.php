<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;

/** The follow-up job of OncePage. Its test only counts the dispatches. */
final class BookInvoice implements ShouldQueue
{
	use Queueable;

	public function __construct(public int $number)
	{
	}
}
