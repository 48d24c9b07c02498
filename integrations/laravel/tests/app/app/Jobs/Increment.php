<?php
declare(strict_types=1);

namespace App\Jobs;

use App\Models\Counter;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\HasFence;

/** Reads a counter and writes it back, as the harnesses in integrations/pdo/tests/Faults expect. */
class Increment implements ShouldQueue
{
	use HasFence;
	use Queueable;

	public $tries = 0;

	/** @param string $form words: "transaction" or "fencedTransaction", "fenceWrites", "twice", "race" */
	public function __construct(public string $form, public ?Counter $counter = null)
	{
	}

	public function middleware(): array
	{
		$fenced = (new Fenced('counter'))->interruptAfter(INF);
		if ($this->is('race')) {
			$fenced->expireAfter(1)->waitFor(5)->releaseAfter(1, 1);
		} else {
			$fenced->dontRelease();
		}
		return [$fenced->fenceWrites($this->is('fenceWrites'))];
	}

	public function handle(): void
	{
		$work = function (): void {
			$counter = $this->is('fencedTransaction') ? Counter::find(1) : $this->counter ?? Counter::find(1);
			if ($this->is('race')) {
				usleep(10_000);
			} else {
				echo "read\n";
				fgets(STDIN);
			}
			$counter->n++;
			$counter->save();
		};
		foreach ($this->is('twice') ? [1, 2] : [1] as $_) {
			match (true) {
				$this->is('fencedTransaction') => $this->fencedTransaction($work),
				$this->is('transaction') => DB::transaction($work),
				default => $work(),
			};
		}
	}

	private function is(string $word): bool
	{
		return in_array($word, explode(' ', $this->form), true);
	}
}
