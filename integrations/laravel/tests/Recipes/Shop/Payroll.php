<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use Illuminate\Support\Facades\Bus;

/** The batch in docs/laravel/jobs.md. */
final class Payroll
{
	/** @param array<int, int> $salaries in cents, by wallet ID */
	public function pay(string $month, int $company, int $bank, array $salaries): void
	{
		$transfers = [];
		foreach ($salaries as $id => $cents) {
			$transfers[] = new Transfer("salary:$company:$month:$id", $company, $id, $cents);
		}
		$fee = new Transfer("fee:$company:$month", $company, $bank, 5);
		Bus::batch($transfers)->then(static fn () => Bus::dispatch($fee))->dispatch();
	}
}
