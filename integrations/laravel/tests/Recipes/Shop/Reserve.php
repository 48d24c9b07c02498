<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use RedisLock\Laravel\Fenced;

/** The job with a list of products in docs/laravel/jobs.md. */
final class Reserve implements ShouldQueue
{
	use Queueable;

	/** @param array<int, int> $quantities by product ID */
	public function __construct(public int $orderId, public array $quantities)
	{
		throw_if($quantities === [] || min($quantities) < 1, new \InvalidArgumentException('This is not an order'));
	}

	public function middleware(): array
	{
		return [Fenced::writes(array_map(fn ($id) => "product:$id", array_keys($this->quantities)))];
	}

	public function handle(): void
	{
		Fenced::once(['reserve', $this->orderId], function () {
			foreach ($this->quantities as $id => $quantity) {
				$product = Product::findOrFail($id);
				throw_if($product->stock < $quantity, new \DomainException("$product->name is sold out"));
				$product->decrement('stock', $quantity);
			}
		});
	}
}
