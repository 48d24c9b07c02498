<?php

declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldBeUniqueUntilProcessing;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;

/** The recipe "One job running and one waiting" of docs/recipes/batch-jobs.md. */
final class UpdateBalance implements ShouldQueue, ShouldBeUniqueUntilProcessing
{
	use Queueable;

	public int $tries = 3;

	public int $backoff = 10;

	public int $timeout = 60;

	public function __construct(public int $accountId)
	{
	}

	public function uniqueId(): string
	{
		return (string) $this->accountId;
	}

	public function middleware(): array
	{
		return [Fenced::writes("account:$this->accountId")];
	}

	public function handle(): void
	{
		$cents = DB::table('bookings')->where('account_id', $this->accountId)->sum('cents');
		DB::table('accounts')->where('id', $this->accountId)->update(['cents' => $cents]);
	}
}
