<?php
declare(strict_types=1);

namespace App\Listeners;

use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueue;

final class CountOrders implements ShouldQueue, ShouldBeUnique
{
	public function handle(): void
	{
	}
}
