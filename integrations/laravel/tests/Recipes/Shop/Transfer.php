<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use App\Models\Wallet;
use Illuminate\Bus\Batchable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use RedisLock\Laravel\Fenced;

/** The transfer in Laravel's guide. */
final class Transfer implements ShouldQueue
{
	use Batchable;
	use Queueable;

	public int $tries = 5;

	public function __construct(public string $number, public int $from, public int $to, public int $cents)
	{
		throw_if($from === $to || $cents < 1, new \InvalidArgumentException('This is not a transfer'));
	}

	public function middleware(): array
	{
		return [Fenced::writes(["wallet:$this->from", "wallet:$this->to"])];
	}

	public function handle(): void
	{
		Fenced::once(['transfer', $this->number], function () {
			$source = Wallet::findOrFail($this->from);
			$target = Wallet::findOrFail($this->to);
			throw_if($source->cents < $this->cents, new \DomainException('The balance is too low'));
			$source->update(['cents' => $source->cents - $this->cents]);
			$target->update(['cents' => $target->cents + $this->cents]);
		});
	}
}
