<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use App\Models\Wallet;
use Illuminate\Contracts\Queue\ShouldQueue;
use RedisLock\Laravel\Fenced;

/** The queued listener in docs/laravel/jobs.md. */
final class AddBonus implements ShouldQueue
{
	public int $tries = 5;

	public function middleware(OrderPaid $event): array
	{
		return [Fenced::writes("wallet:$event->walletId")];
	}

	public function handle(OrderPaid $event): void
	{
		Fenced::once(['bonus', $event->orderId], function () use ($event) {
			$wallet = Wallet::findOrFail($event->walletId);
			$wallet->update(['cents' => $wallet->cents + 50]);
		});
	}
}
