<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/** A job whose model cannot be reloaded, because its middleware has selected another schema. */
final class StaleModelTest extends DatabaseTestCase
{
	/** @var list<int> what each run has seen */
	private array $seen = [];

	/** @var list<string> */
	private array $failures = [];

	/** For how many deliveries another holder has the lock, and adds 10 to the counter. */
	private int $contended = 0;

	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('pgsql');
		$this->database->pdo->exec('CREATE SCHEMA tenant');
		Event::listen(fn (JobFailed $event) => $this->failures[] = $event->exception->getMessage());
	}

	#[TestWith(['tries'])]
	#[TestWith(['requeueFor'])]
	#[TestWith(['dontRelease'])]
	#[TestWith(['writes'])]
	public function testAfterAWaitItGoesBackToItsQueueAndThenSeesTheCurrentRow(string $how): void
	{
		$lock = match ($how) {
			'tries' => (new Fenced('a'))->waitFor(30),
			'requeueFor' => (new Fenced('a'))->waitFor(30)->requeueFor(3600),
			'dontRelease' => (new Fenced('a'))->waitFor(30)->dontRelease(),
			'writes' => Fenced::writes('a'),
		};
		$next = new ScriptedJob(fn () => $this->seen[] = -1, []);
		Bus::chain([$this->job($lock), $next])->dispatch();
		$this->contended = 1;
		$this->runNextJob();
		$this->assertSame([[], 1], [$this->seen, DB::table('jobs')->count()]);
		$this->assertStringContainsString('Counter was not reloaded', $this->log());
		$this->assertFalse($this->store()->client()->inspect('a')['held']);
		$this->drain();
		$this->assertSame([[10, -1], []], [$this->seen, $this->failures]);
	}

	#[TestWith(['tries'])]
	#[TestWith(['writes'])]
	public function testIfItAlwaysHasToWaitItFailsInTheEnd(string $how): void
	{
		dispatch($this->job($how === 'writes' ? Fenced::writes('a') : (new Fenced('a'))->waitFor(30), tries: 2));
		$this->contended = PHP_INT_MAX;
		$this->drain(hours: 13);
		$this->assertSame([[], 1], [$this->seen, count($this->failures)]);
		$this->assertStringContainsString('attempted too many times', $this->failures[0]);
	}

	public function testWithoutAWaitAndSynchronouslyItRunsWithAWarning(): void
	{
		dispatch($this->job((new Fenced('a'))->waitFor(30)));
		$this->runNextJob();
		$this->contended = 1;
		dispatch_sync($this->job((new Fenced('a'))->waitFor(30)));
		$this->assertSame([[0, 0], 2], [$this->seen, substr_count($this->log(), 'Counter was not reloaded')]);
	}

	public function testAJobThatCanBeReloadedRunsAfterItsWait(): void
	{
		dispatch($this->job((new Fenced('a'))->waitFor(30), path: 'public'));
		$this->contended = 1;
		$this->runNextJob();
		$this->assertSame([[10], 0], [$this->seen, DB::table('jobs')->count()]);
	}

	private function job(Fenced $lock, int $tries = 1, string $path = 'tenant, public'): ScriptedJob
	{
		$switch = function ($job, $next) use ($path) {
			DB::statement("SET search_path TO $path");
			if ($this->contended-- > 0) {
				$this->database->pdo->exec('UPDATE counters SET n = n + 10');
				$this->holdUntilSomebodyWaits();
			}
			try {
				return $next($job);
			} finally {
				DB::statement('RESET search_path');
			}
		};
		$job = new TriedJob(fn ($job) => $this->seen[] = $job->data->n, [$switch, $lock], Counter::find(1));
		$job->tries = $tries;
		return $job;
	}

	private function holdUntilSomebodyWaits(): void
	{
		$holder = <<<'PHP'
			$client = new RedisLock\Client("redis://127.0.0.1:$_SERVER[TEST_REDIS_PORT]", $argv[1]);
			$lock = $client->lock('a', 60);
			$lock->acquire();
			$redis = new Redis();
			$redis->connect('127.0.0.1', (int) $_SERVER['TEST_REDIS_PORT']);
			while ($redis->info('clients')['blocked_clients'] < 1) {
				usleep(2000);
			}
			$lock->release();
			PHP;
		$this->phpProcess('-r', $holder, $this->key(''));
		$client = $this->store()->client();
		$this->until(static fn (): bool => $client->inspect('a')['held']);
	}

	private function drain(int $hours = 0): void
	{
		for ($round = 0; $round < 8 && DB::table('jobs')->exists(); $round++) {
			$this->travel(3600 * $hours + 61)->seconds();
			$this->runNextJob();
		}
		$this->assertSame(0, DB::table('jobs')->count());
	}

	private function log(): string
	{
		return (string) @file_get_contents($this->environment()['TEST_LOG']);
	}
}

class TriedJob extends ScriptedJob
{
	public int $tries;
}
