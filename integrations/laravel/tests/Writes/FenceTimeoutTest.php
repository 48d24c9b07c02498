<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Pdo\Tests\Faults\Relay;
use RedisLock\Tests\Support\Databases;

/** The worker's timeout fires while a fenced job waits for the database. */
final class FenceTimeoutTest extends DatabaseTestCase
{
	/** Forks a real worker for each line in its file of orders, which spares each the start of Laravel. */
	private const WORKERS = <<<'CODE'
		config(json_decode($argv[2], true));
		$write = fn () => DB::table('counters')->where('id', 1)->increment('n');
		$work = fn ($job) => match ($job->data) {
			'statement' => $write(),
			'transaction' => DB::transaction($write),
			'fencedTransaction' => $job->fencedTransaction($write),
		};
		// MySQL does not answer a job's last packet, so the alarm can come after the job. Inside Laravel's delete(), it
		// would leave the job reserved.
		$ignoreLateAlarm = fn ($job, $next) => tap($next($job), fn () => pcntl_signal(SIGALRM, SIG_IGN));
		Artisan::all();
		$orders = fopen($argv[3], 'r');
		while ($form = trim((string) fgets($orders))) {
			if (($child = pcntl_fork()) === 0) {
				$lock = (new RedisLock\Laravel\Fenced(uniqid()))->fenceWrites($form !== 'fencedTransaction');
				Queue::push(new App\Jobs\ScriptedJob($work, [$ignoreLateAlarm, $lock], $form));
				Event::listen(fn (Illuminate\Queue\Events\JobProcessing $event) => print 'pid ' . getmypid() . "\n");
				Artisan::call('queue:work', ['--max-jobs' => 1, '--sleep' => 0, '--timeout' => 600, '--tries' => 1]);
				posix_kill(getmypid(), SIGKILL);
			}
			pcntl_waitpid($child, $status);
			echo "ended\n";
		}
		CODE;

	#[Group('faults')]
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAJobThatTimesOutAtAnyPacketIsAccountedFor(string $kind): void
	{
		$this->useDatabase($kind);
		config(['queue.default' => 'redis']);
		$relay = new Relay($this->database->socket());
		posix_mkfifo($path = "{$_SERVER['TEST_WORK']}/$this->id.orders", 0600);
		$orders = fopen($path, 'r+e');
		$workers = $this->phpProcess('-r', Process::EVALUATE, self::WORKERS, json_encode([
			'database.default' => 'main',
			'database.connections.main' => $this->database->settings($relay->socket),
			'queue.default' => 'redis',
			'queue.failed' => ['driver' => 'database-uuids', 'database' => 'main', 'table' => 'failed_jobs'],
		]), $path);
		$jobs = 0;
		foreach (['statement', 'transaction', 'fencedTransaction'] as $form) {
			for ($packets = 0, $wasHeld = true; $wasHeld; $packets++) {
				$committed = $this->database->committed();
				$relay->holdAfter($packets);
				fwrite($orders, "$form\n");
				$jobs++;
				$hasEnded = static fn (): bool => substr_count($workers->output(), "ended\n") === $jobs;
				$this->until(static fn (): bool => $relay->pump() || $relay->isHolding() || $hasEnded());
				$wasHeld = $relay->isHolding();
				if ($wasHeld) {
					preg_match_all('/^pid (\d+)$/m', $workers->output(), $pids);
					posix_kill((int) end($pids[1]), SIGALRM);
				}
				$relay->deliver();
				$this->until(static fn (): bool => $relay->pump() || $hasEnded());

				$failed = DB::table('failed_jobs')->where('exception', 'like', '%has timed out%')->delete();
				$done = $this->database->committed() - $committed;
				$this->assertSame(1, $wasHeld ? max($failed, $done) : $done, "$form, $packets: {$workers->output()}");
				$this->assertSame(0, Queue::size());
				$timeouts[$form] = ($timeouts[$form] ?? 0) + $failed;
			}
			$this->assertGreaterThan(4, $timeouts[$form]);
		}
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAHandlerThatInterruptsTheBeginAndReturnsIsNoPartOfTheTransaction(string $kind): void
	{
		$this->useDatabase($kind);
		$work = function (): void {
			$signal = proc_open([...$this->php(), '-r', <<<'CODE'
				$pdo = new PDO($argv[1]);
				$pdo->beginTransaction();
				$pdo->exec("INSERT INTO redislock_fences VALUES ('a', 1, 1)");
				echo "locked\n";
				$pg = str_starts_with($argv[1], 'pgsql');
				$waits = $pg ? 'SELECT MIN(granted::text) FROM pg_locks' : 'SHOW ENGINE INNODB STATUS';
				while (!preg_match('/^false$|^LOCK WAIT /m', $pdo->query($waits)->fetchColumn($pg ? 0 : 2))) {
					usleep(2000);
				}
				posix_kill(posix_getppid(), SIGUSR1);
				$pdo->commit();
				CODE, $this->dsn()], [1 => ['pipe', 'w']], $pipes);
			fgets($pipes[1]);
			DB::beginTransaction();
			DB::table('notes')->insert(['body' => 'job']);
			DB::rollBack();
			proc_close($signal);
		};
		$wasAsync = pcntl_async_signals(true);
		pcntl_signal(SIGUSR1, static fn () => DB::table('notes')->insert(['body' => 'handler']));
		try {
			$this->runSynchronously($work, [(new Fenced('a'))->fenceWrites()]);
		} finally {
			pcntl_signal(SIGUSR1, SIG_DFL);
			pcntl_async_signals($wasAsync);
		}
		$this->assertSame(['handler'], $this->column('SELECT body FROM notes'));
	}

	private function dsn(): string
	{
		$dsn = Databases::dsn($this->database->driver);
		return preg_replace('/dbname=\w+/', "dbname={$this->database->name}", $dsn);
	}
}
