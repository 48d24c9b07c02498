<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use App\Models\Counter;
use Closure;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Db;

require_once __DIR__ . '/../../../pdo/tests/Support/Server.php';
require_once __DIR__ . '/../../../pdo/tests/Support/Db.php';

/** A job adds 1, and a worker in plain PHP adds 100 under the same lock, on each kind of connection. */
#[Group('faults')]
final class BesideEachConnectionTest extends RunTestCase
{
	private string $kind;

	private int $total = 0;

	public static function connections(): array
	{
		$cases = Db::all();
		foreach (Db::all() as $name => [$kind, $driver]) {
			if (str_starts_with($kind, 'dbal')) {
				$cases[str_replace('dbal', 'dbal3', $name)] = [str_replace('dbal', 'dbal3', $kind), $driver];
			}
		}
		return $cases;
	}

	#[DataProvider('connections')]
	public function testNoUpdateIsLostOrRepeated(string $kind, string $driver): void
	{
		$this->useDatabase($driver);
		$this->kind = $kind;
		$this->race();
		$this->pauseTheWorker(isOvertaken: Db::refusesCommits($kind, $driver));
		$this->pauseTheJob();
		$this->killTheWorker();
		$this->duplicate();
		if ($driver !== 'sqlite') {
			$this->assertSame('failed true', $this->finish($this->worker('lose')));
			$this->assertNull($this->jobWithId('lost'));
			$this->assertAdded(100, 'after a lost connection');
		}
	}

	private function race(): void
	{
		$workers = [$this->worker('race'), $this->worker('race')];
		for ($jobs = 0; !$workers[0]->hasEnded() || !$workers[1]->hasEnded(); $jobs++) {
			$this->job(static function (): void {
				$counter = Counter::find(1);
				usleep(2000);
				self::add($counter);
			});
		}
		$this->assertSame(['15', '15'], array_map($this->finish(...), $workers));
		$this->assertAdded(3000 + $jobs, 'after a race');
	}

	private function pauseTheWorker(bool $isOvertaken): void
	{
		$worker = $this->worker('pause');
		$this->until(static fn (): bool => str_contains((string) file_get_contents("/proc/$worker->pid/stat"), ') T '));
		if ($isOvertaken) {
			$this->job(static fn () => self::add());
			// Redis forgets the job, so only the fence table can protect its write.
			$this->redis()->del($this->redis()->keys('*' . $this->key('counter:1') . '*'));
			$worker->signal(SIGCONT);
			$this->assertSame('read ' . StaleFenceException::class, $this->finish($worker));
		} else {
			// The job has the lock, and its first query waits for the worker's transaction, which may still commit.
			$this->job(static fn () => [$worker->signal(SIGCONT), self::add()]);
			$this->assertContains($this->finish($worker), ['read null', 'read ' . StaleFenceException::class]);
		}
		$this->assertAdded($worker->output() === 'read null' ? 101 : 1, 'after a pause of the worker');
	}

	private function pauseTheJob(): void
	{
		$this->assertThrows(fn () => $this->job(function (): void {
			$counter = Counter::find(1);
			$this->redis()->del($this->key('counter:1'));
			$this->assertSame('null', $this->finish($this->worker('add')));
			self::add($counter);
		}), StaleFenceException::class);
		$this->assertAdded(100, 'after a pause of the job');
	}

	private function killTheWorker(): void
	{
		$this->assertSame(-SIGKILL, $this->worker('kill')->wait());
		$this->assertTrue($this->jobWithId('killed'));
		$this->assertAdded(1, 'after a kill');
	}

	private function duplicate(): void
	{
		$this->assertTrue($this->jobWithId('of the job'));
		$said = array_map($this->finish(...), [$this->worker('duplicate'), $this->worker('duplicate')]);
		$this->assertEqualsCanonicalizing(['[false,true]', '[false,false]'], $said);
		$this->assertNull($this->jobWithId('of the worker'));
		$this->assertAdded(101, 'after duplicates');
	}

	private function job(Closure $work): mixed
	{
		return $this->runSynchronously($work, [Fenced::writes('counter:1')->expireAfter(3600)->waitFor(30)]);
	}

	private function jobWithId(string $id): ?bool
	{
		return $this->job(static fn () => Fenced::once($id, static fn () => self::add()));
	}

	private function worker(string $task): Process
	{
		$script = __DIR__ . '/../../../pdo/tests/Faults/plain_worker.php';
		$redis = "redis://127.0.0.1:$_SERVER[TEST_REDIS_PORT]";
		$php = [...$this->php(), ...(extension_loaded('mysqli') ? [] : ['-d', 'extension=mysqli'])];
		$command = [...$php, $script, $task, $this->kind, $this->database->dsn(), $redis, $this->key('')];
		return new Process($command, $_SERVER['TEST_WORK'], getenv());
	}

	private function finish(Process $worker): string
	{
		$this->assertSame(0, $worker->wait(), $worker->output());
		return $worker->output();
	}

	private function assertAdded(int $amount, string $when): void
	{
		$this->total += $amount;
		$this->assertSame([$this->total], $this->column('SELECT n FROM counters WHERE id = 1'), $when);
	}
}
