<?php
declare(strict_types=1);

// The withdrawal in Laravel, with once() and in the forms that it is compared with. Bank starts this worker.

namespace RedisLock\Tests\Withdrawals\Laravel;

use Closure;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Middleware\RateLimited;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;
use RedisLock\Tests\Withdrawals\Teller;

require __DIR__ . '/application.php';

final class Account extends Model
{
	public $timestamps = false;
}

final class Withdraw implements ShouldQueue
{
	use Queueable;

	public $tries = 0;

	public $timeout = 0;

	public readonly string $id;

	public function __construct(public int $number, public Account $account, public string $lock, public string $form)
	{
		$this->id = "withdrawal:$number.";
	}

	public function middleware(): array
	{
		if (getenv('TEST_SHARES_CONNECTION')) {
			// The delays are long, so that only the test or a holder brings a job back.
			$fenced = fn () => Fenced::writes($this->lock)->releaseAfter(3600, 3600);
			return match ($this->form) {
				'once' => [$fenced()],
				'limited' => [new RateLimited('bank'), $fenced()->waitFor(0)],
				'byHand' => [new RateLimited('bank'), new WithoutOverlapping($this->lock, 3600, 3600)],
			};
		}
		if ($this->form === 'rowLock') {
			return [];
		}
		if ($this->form === 'stock' || $this->form === 'byHand') {
			return [(new WithoutOverlapping($this->lock))->expireAfter(30)];
		}
		$fenced = Fenced::writes($this->lock);
		// A waiter does not notice that the test has deleted the lock, so a long wait would only make the test slow.
		return [getenv('TEST_FAULTS') ? $fenced->waitFor(0.2)->releaseAfter(1, 1) : $fenced];
	}

	public function handle(): void
	{
		Teller::reach('locked', $this->number);
		$hasRun = match ($this->form) {
			'once', 'limited' => Fenced::once($this->id, $this->withdraw(...)) ?? false,
			'transaction' => DB::transaction($this->withdraw(...)),
			'stock' => $this->withdraw(),
			'byHand' => $this->withdrawUnlessDone(fn () => $this->account->refresh()),
			'rowLock' => $this->withdrawUnlessDone(fn () => Account::lockForUpdate()->find($this->account->id)),
		};
		if (getenv('TEST_SHARES_CONNECTION')) {
			// A write outside a transaction, which the fence wraps in one that Laravel does not know of.
			DB::table('counters')->where('id', 1)->update(['n' => $this->number]);
		}
		Teller::finish($this->number, $hasRun ?? true);
	}

	/** What a team writes without once(). */
	private function withdrawUnlessDone(Closure $readAccount): bool
	{
		return DB::transaction(function () use ($readAccount): bool {
			if (DB::table('done')->insertOrIgnore(['id' => $this->id]) === 0) {
				return false;
			}
			$this->account = $readAccount();
			$this->withdraw();
			return true;
		});
	}

	private function withdraw(): void
	{
		$this->account->cents -= 1;
		usleep(2000);
		Teller::reach('read', $this->number);
		$this->account->save();
		Teller::reach('written', $this->number);
		DB::table('audit')->insert(['id' => bin2hex(random_bytes(16)), 'number' => $this->number]);
	}
}

work(static fn (int $number, int $account, string $lock, string $form) =>
	Queue::push(new Withdraw($number, (new Account())->newFromBuilder(['id' => $account]), $lock, $form)));
