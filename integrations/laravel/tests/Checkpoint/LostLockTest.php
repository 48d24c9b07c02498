<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Checkpoint;

use App\Jobs\FencedJob;
use App\Jobs\LaterJob;
use App\Jobs\LosingJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\TestWith;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\QueueTestCase;

/** What a real worker does after a job has lost its lock, and what the next job sees. */
final class LostLockTest extends QueueTestCase
{
	private const STOPPED = 'stopped A';

	private const UNHARMED = 'ABRS';

	protected string $redisClient = 'predis';

	private string $smtpPort = '';

	protected function setUp(): void
	{
		parent::setUp();
		DB::statement('CREATE TABLE outcomes (number int, outcome text, pid int)');
		Cache::putMany(['alice' => 'A', 'bob' => 'B']);
	}

	protected function environment(): array
	{
		return parent::environment() + ['TEST_SMTP_PORT' => $this->smtpPort];
	}

	/** TEST_LOSSES=1000 makes the long run. */
	public function testNoLossHarmsALaterJob(): void
	{
		$losses = (int) (getenv('TEST_LOSSES') ?: 24);
		$smtp = $this->startSmtp();
		$random = new Randomizer(new Mt19937(1));
		$kinds = ['database', 'open transaction', 'cache', 'redis', 'mail', 'socket'];
		$expected = $mails = [];
		// One queue for each worker, so that every loss is followed by a job that checks the same process.
		$queues = array_map(fn ($lane) => "$this->id-$lane", range(0, 3));
		for ($loss = 0; $loss < $losses; $loss++) {
			// Each kind alone, and as many mixtures. Without a grace time, the interruption lands inside of Laravel.
			$steps = (array) ($kinds[$loss % 12] ?? array_slice($random->shuffleArray($kinds), $random->getInt(0, 4)));
			$queue = $queues[$random->getInt(0, 3)];
			$later = 2 * $loss + 1;
			dispatch(new LosingJob($later - 1, $steps, $loss % 5 === 4 ? 0 : null))->onQueue($queue);
			dispatch(new LaterJob($later))->onQueue($queue);
			array_push($expected, self::STOPPED, self::UNHARMED);
			$mails[] = "later$later for$later";
		}

		$retired = $this->superviseWorkers($queues);

		$this->assertSame($expected, $this->outcomes());
		$this->assertSame($losses, DB::table('failed_jobs')->count());
		$sent = preg_grep('/later|for/', explode("\n", $smtp->output()));
		$this->assertEqualsCanonicalizing($mails, array_values($sent));
		$this->assertGreaterThanOrEqual(intdiv($losses, 12), $retired);
		$this->assertSame($retired, substr_count($this->log(), 'This worker exits'));
	}

	public function testAWorkerGoesOnAfterACheckpoint(): void
	{
		$this->useQueue('database');
		dispatch(new LosingJob(1, ['open transaction'], INF));
		dispatch(new LaterJob(2));
		$this->workUntilEmpty();
		$this->assertSame([self::STOPPED, self::UNHARMED], $this->outcomes());
		$this->assertSame([0, 1], [$this->jobsInQueue(), DB::table('failed_jobs')->count()]);
	}

	/**
	 * If the job has no attempts left, Laravel calls its failed() method before the worker exits. Only the database,
	 * Redis and mail connections have been reset at that point, so other long-lived clients may be broken.
	 */
	#[TestWith(['raw clients', 'redis', 'predis'])]
	#[TestWith(['raw clients', 'redis', 'phpredis'])]
	#[TestWith(['raw clients', 'database', 'predis'])]
	#[TestWith(['swallow', 'redis', 'predis'])]
	#[TestWith(['commit in finally', 'database', 'predis'])]
	#[TestWith(['nested', 'redis', 'predis'])]
	public function testAnInterruptedWorkerRecordsTheFailureAndExits(string $step, string $queue, string $client): void
	{
		$this->redisClient = $client;
		$this->useQueue($queue);
		dispatch(new LosingJob(1, [$step], 0.5));
		dispatch(new LaterJob(2));
		$worker = $this->worker('--stop-when-empty');
		$this->assertSame(1, $worker->wait(), $worker->output());
		$this->assertSame([self::STOPPED], $this->outcomes());
		$this->assertSame([1, 1], [$this->jobsInQueue(), DB::table('failed_jobs')->whereConnection($queue)->count()]);
		$this->assertStringStartsWith('RedisLock\LostException', DB::table('failed_jobs')->value('exception'));
		$this->assertSame($step === 'nested' ? 2 : 1, substr_count($this->log(), 'failed() read B'));
		$this->assertStringContainsString('LosingJob lost the lock "job:1" and reached no checkpoint', $this->log());
	}

	public function testAMailerThatWasStoppedInMidMessageDoesNotBlockTheWorker(): void
	{
		$smtp = $this->startSmtp();
		dispatch(new LosingJob(1, ['half a mail'], 0));
		$this->assertSame(-SIGALRM, $this->worker()->wait());
		$this->assertSame([self::STOPPED], $this->outcomes());
		$this->assertStringContainsString("\noperator failed\n", $smtp->output());
	}

	public function testAnInterruptedJobIsRetriedByAnotherWorker(): void
	{
		dispatch(new LosingJob(1, ['raw clients'], 0));
		foreach ([[], [self::STOPPED]] as $outcomes) {
			$this->assertSame(1, $this->worker('--stop-when-empty', '--tries=2')->wait());
			$this->assertSame($outcomes, $this->outcomes());
		}
	}

	#[TestWith(['sync in a worker'])]
	#[TestWith(['Artisan::call'])]
	#[TestWith(['another command'])]
	#[TestWith(['never'])]
	#[TestWith(['by default'])]
	public function testWhereOnlyCheckpointsStopAJob(string $where): void
	{
		$job = new FencedJob('a', [['outliveLock', 'sayFence']]);
		$job->expireAfter = 3;
		$job->grace = match ($where) {
			'never' => INF,
			'by default' => null,
			default => 0,
		};
		$caller = static fn () => dispatch_sync($job);
		dispatch($where === 'sync in a worker' ? $caller : $job);
		$process = match ($where) {
			'Artisan::call' => $this->phpProcess('-r', Process::EVALUATE, 'Artisan::call("queue:work --max-jobs=1");'),
			'another command' => $this->artisanProcess('test:work'),
			default => $this->worker('--max-jobs=1'),
		};
		$this->assertSame(0, $process->wait(), $process->output());
		$this->assertHeard('begun', 'a');
		$this->assertHeard('not interrupted', 'a');
		$this->assertSame('RedisLock\LostException', $this->assertHeard('failed', 'a')['problem']);
	}

	/** Replaces retired workers until the queues are empty, and returns their number. */
	private function superviseWorkers(array $queues): int
	{
		$start = fn ($queue) => $this->worker('--stop-when-empty', "--queue=$queue");
		$workers = array_map($start, $queues);
		for ($retired = 0; $workers !== []; usleep(20_000)) {
			foreach (array_filter($workers, fn ($worker) => $worker->hasEnded()) as $lane => $worker) {
				unset($workers[$lane]);
				if ($worker->wait() !== 0) {
					$this->assertContains($worker->wait(), [1, -SIGALRM], $worker->output());
					$last = DB::table('outcomes')->where('pid', $worker->pid)->orderByDesc('number')->value('outcome');
					$this->assertSame(self::STOPPED, $last, $worker->output());
					$workers[$lane] = $start($queues[$lane]);
					$retired++;
				}
			}
		}
		return $retired;
	}

	private function startSmtp(): Process
	{
		$smtp = $this->phpProcess('smtp.php');
		$this->until(fn () => $smtp->output() !== '');
		$this->smtpPort = trim($smtp->output());
		return $smtp;
	}

	private function outcomes(): array
	{
		return DB::table('outcomes')->where('number', '>=', 0)->orderBy('number')->pluck('outcome')->all();
	}

	private function log(): string
	{
		return file_get_contents($this->environment()['TEST_LOG']);
	}
}
