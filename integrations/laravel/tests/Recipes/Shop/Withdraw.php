<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use App\Models\Wallet;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use RedisLock\Laravel\Fenced;

/** The job in the project's README. */
final class Withdraw implements ShouldQueue
{
	use Queueable;

	public int $tries = 5;

	public function __construct(public string $number, public int $walletId, public int $cents)
	{
	}

	public function middleware(): array
	{
		return [Fenced::writes("wallet:$this->walletId")];
	}

	public function handle(): void
	{
		Fenced::once(['withdrawal', $this->number], function () {
			$wallet = Wallet::findOrFail($this->walletId);
			throw_if($this->cents < 1 || $wallet->cents < $this->cents, 'The amount is wrong');
			$wallet->update(['cents' => $wallet->cents - $this->cents]);
		});
	}
}
