<?php

declare(strict_types=1);

use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;

/** What docs/recipes/payments.md puts into the class Checkout for Laravel. */
trait Queries
{
	public function __construct(private Payments $payments)
	{
	}

	private function once(array $id, array $cart, \Closure $work): void
	{
		$names = array_map(fn ($product) => "product:$product", array_keys($cart));
		Fenced::writes($names)->run(fn () => Fenced::once($id, $work));
	}

	private function inTransaction(): bool
	{
		// The second condition ignores the transaction that RefreshDatabase puts around a test.
		return DB::transactionLevel() > 0 && app('db.transactions')->callbackApplicableTransactions()->isNotEmpty();
	}

	private function select(string $sql, int|string ...$values): array
	{
		return array_map(get_object_vars(...), DB::selectFromWriteConnection($sql, $values));
	}

	private function write(string $sql, int|string ...$values): int
	{
		return DB::affectingStatement($sql, $values);
	}
}
