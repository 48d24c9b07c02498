<?php

declare(strict_types=1);

namespace App\Http;

use App\Models\Counter;

final class DepositController
{
	public function __invoke(Counter $counter): int
	{
		$counter->n++;
		$counter->save();
		return $counter->n;
	}
}
