<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes;

use App\Models\Wallet;
use DomainException;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;

/** The examples of docs/once.md. The group "docs" compares the page with this file. */
final class OncePage
{
	public function __construct(private int $withdrawalId = 1, private int $walletId = 1, private int $cents = 600)
	{
	}

	public function withdraw(): void
	{
		Fenced::once(['withdrawal', $this->withdrawalId], function () {
			$wallet = Wallet::findOrFail($this->walletId);
			throw_if($wallet->cents < $this->cents, new DomainException('The balance is too low.'));
			$wallet->decrement('cents', $this->cents);
		});
	}

	public function invoice(int $number): void
	{
		Fenced::once(['invoice', $number], fn () => DB::table('invoices')->insert(['number' => $number]));

		BookInvoice::dispatch($number);
	}

	public function receive(object $event): void
	{
		Once::run(['payment', $event->id], function () use ($event) {
			Wallet::findOrFail($event->walletId)->increment('cents', $event->cents);
		});
	}
}
