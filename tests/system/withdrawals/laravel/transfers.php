<?php

declare(strict_types=1);

// The transfer in Laravel, with a list or with one middleware for each lock. Wallets starts this worker.

namespace RedisLock\Tests\Withdrawals\Laravel;

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;
use RedisLock\Tests\Withdrawals\Teller;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\Console\Output\ConsoleOutput;

require __DIR__ . '/application.php';

final class Account extends Model
{
	public $timestamps = false;
}

final class Transfer implements ShouldQueue
{
	use Queueable;

	public readonly string $id;

	public function __construct(
		public int $number,
		public ?int $from,
		public int $to,
		public int $round,
		public int $milliseconds,
	) {
		$this->id = "transfer:$number.";
	}

	public function middleware(): array
	{
		if ($this->from === null) {
			return [Fenced::writes("wallet:$this->to")];
		}
		$names = ["wallet:$this->from", "wallet:$this->to"];
		if (getenv('TEST_FORM') === 'list') {
			return [Fenced::writes($names)];
		}
		sort($names);
		return array_map(Fenced::writes(...), $names);
	}

	public function handle(): void
	{
		echo "started $this->number\n";
		Teller::reach(Teller::release() . ' locked', $this->round);
		Fenced::once($this->id, $this->move(...));
		echo Teller::release(), " $this->number\n";
		Teller::reach(Teller::release() . ' committed', $this->round);
	}

	private function move(): void
	{
		if ($this->from !== null) {
			echo "after $this->number ", json_encode(DB::table('audit')->pluck('number')), "\n";
		}
		$source = $this->from === null ? null : Account::findOrFail($this->from);
		$target = Account::findOrFail($this->to);
		usleep($this->milliseconds * 1000);
		$source?->forceFill(['cents' => $source->cents - $this->number])->save();
		Teller::reach(Teller::release() . ' half done', $this->round);
		$target->forceFill(['cents' => $target->cents + $this->number])->save();
		DB::table('audit')->insert(['id' => bin2hex(random_bytes(16)), 'number' => $this->number]);
	}
}

config(['queue.failed' => ['driver' => 'database-uuids', 'database' => 'main', 'table' => 'failed_jobs']]);
if (getenv('TEST_FAULTS')) {
	config(['redislock.fenced.lease' => 2, 'redislock.fenced.release_after' => [1, 2]]);
}
// The number 0 stands for the failed jobs.
listen(static fn (int $number, mixed ...$rest) =>
	$number === 0 ? app(Kernel::class)->call('queue:retry all') : Queue::push(new Transfer($number, ...$rest)));
$options = '--sleep=0.1 --backoff=1 --memory=1024 --quiet --tries=' . getenv('TEST_TRIES');
exit(app(Kernel::class)->handle(new StringInput("queue:work $options"), new ConsoleOutput()));
