<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

/** The event of the listener in docs/laravel/jobs.md. */
final class OrderPaid
{
	public function __construct(public int $orderId, public int $walletId)
	{
	}
}
