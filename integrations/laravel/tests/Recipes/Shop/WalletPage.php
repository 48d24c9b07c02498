<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use App\Models\Wallet;
use Illuminate\Support\Facades\Gate;
use Illuminate\Validation\ValidationException;
use RedisLock\Laravel\Fenced;

/** The members of the Livewire component in docs/laravel/requests.md. They call nothing of Livewire's base class. */
final class WalletPage
{
	#[\Livewire\Attributes\Locked]
	public int $walletId;

	public function withdraw(): void
	{
		try {
			Fenced::writes("wallet:$this->walletId")->run(function () {
				$wallet = Wallet::findOrFail($this->walletId);
				Gate::authorize('update', $wallet);
				if ($wallet->cents < 100) {
					throw ValidationException::withMessages(['wallet' => 'The balance is too low.']);
				}
				$wallet->update(['cents' => $wallet->cents - 100]);
			});
		} catch (\RedisLock\NotAcquiredException) {
			throw ValidationException::withMessages(['wallet' => 'The wallet is busy. Please try again.']);
		}
	}
}
