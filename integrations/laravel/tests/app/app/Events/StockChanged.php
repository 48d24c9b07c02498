<?php
declare(strict_types=1);

namespace App\Events;

use Illuminate\Contracts\Broadcasting\ShouldBeUnique;
use Illuminate\Contracts\Broadcasting\ShouldBroadcast;

final class StockChanged implements ShouldBroadcast, ShouldBeUnique
{
	public function broadcastOn(): array
	{
		return [];
	}
}
