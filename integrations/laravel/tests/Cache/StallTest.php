<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use App\Jobs\ScriptedJob;
use App\Jobs\UniqueScriptedJob;
use Cluster;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Cache;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisServer;
use Watched;

require_once __DIR__ . '/../../../../tests/php/include/cluster.inc';
require_once __DIR__ . '/../../../../tests/php/include/sentinel.inc';

/** A Redis that stalls for seconds costs those seconds, as with Laravel's own driver. */
final class StallTest extends ApplicationTestCase
{
	private RedisServer $server;

	private string $taskLease = '';

	protected function setUp(): void
	{
		parent::setUp();
		$this->server = RedisServer::start(tcp: true);
		config([
			'database.redis.stalled' => ['host' => '127.0.0.1', 'port' => $this->server->port],
			'cache.stores.redislock.lock_connection' => 'stalled',
		]);
		$this->app->forgetInstance('redis');
		$this->app->forgetInstance('cache.store');
		Cache::forgetDriver('redislock');
	}

	protected function tearDown(): void
	{
		unset($this->server);
		parent::tearDown();
	}

	protected function environment(): array
	{
		return parent::environment() + ['REDISLOCK_TASK_LEASE' => $this->taskLease];
	}

	#[TestWith(['SIGSTOP'])]
	#[TestWith(['CLIENT PAUSE'])]
	public function testEveryUseOfALock(string $fault, int $seconds = 4): void
	{
		$workers = $this->phpProcess('stalled-workers.php', (string) $this->server->port);
		$count = $this->hear()['count'];
		for ($i = 0; $i < $count; $i++) {
			$this->assertSame(['what' => 'ready'], $this->hear());
		}
		$redis = $this->server->connect();
		if ($fault === 'SIGSTOP') {
			$this->server->signal('STOP');
		} else {
			$redis->must('CLIENT', 'PAUSE', '99000', 'WRITE');
		}
		$this->redis(3)->rPush("$this->id:stalled", ...range(1, $count));
		sleep($seconds);
		if ($fault === 'SIGSTOP') {
			$this->server->signal('CONT');
		} else {
			$redis->must('CLIENT', 'UNPAUSE');
		}
		$this->redis(3)->rPush("$this->id:continued", ...range(1, $count));

		$outcomes = collect()->times($count, fn () => $this->hear());
		$this->assertSame(0, $workers->wait(), $workers->output());
		$this->assertSame([], $outcomes->reject(fn ($one) => $one['runs'] === 1 && $one['problems'] === [])->all());
		$redis->must('SELECT', '1');
		$isLock = fn (string $key) => !str_contains($key, ':redislock:');
		$this->assertNotSame([], $keys = $redis->must('KEYS', '*'), 'no fence: the locks were on another server');
		$this->assertSame([], array_filter($keys, $isLock));
	}

	#[Group('stalls')]
	#[TestWith(['SIGSTOP', 'phpredis', ''])]
	#[TestWith(['CLIENT PAUSE', 'predis', ''])]
	#[TestWith(['SIGSTOP', 'predis', '60'])]
	#[TestWith(['CLIENT PAUSE', 'phpredis', '60'])]
	public function testALongStall(string $fault, string $client, string $taskLease): void
	{
		[$this->redisClient, $this->taskLease] = [$client, $taskLease];
		$this->testEveryUseOfALock($fault, 15);
	}

	public function testAnOwnerThatSomebodyElseUsesIsNotTakenOver(): void
	{
		$holder = Cache::lock('a', 100, 'shared owner');
		$this->assertTrue($holder->get());
		$errors = array_sum(RedisLock::stats()['errors']);
		$redis = $this->server->connect();
		$redis->must('CLIENT', 'PAUSE', '99000', 'WRITE');
		// Ends the stall when a repeat waits in it. Only a repeat has a newer connection than this one.
		$this->phpProcess('-r', <<<'CODE'
			($redis = new Redis())->connect('127.0.0.1', (int) $argv[1]);
			$isRepeat = fn ($client) => $client['id'] > $argv[2] && str_contains($client['flags'], 'b');
			while (!array_filter($redis->client('list'), $isRepeat)) {
				usleep(10_000);
			}
			$redis->rawCommand('CLIENT', 'UNPAUSE');
			CODE, (string) $this->server->port, (string) $redis->must('CLIENT', 'ID'));
		$this->assertFalse(Cache::lock('a', 100, 'shared owner')->get());
		$this->assertGreaterThan($errors, array_sum(RedisLock::stats()['errors']), 'no try has timed out');
		$this->assertTrue($holder->release());
	}

	public function testADeadServerIsAskedOnce(): void
	{
		$this->server->kill();
		$this->assertSame(1, $this->attemptsUntilFailure());
	}

	#[Group('stalls')]
	public function testAHungMasterIsReplacedDuringTheCall(): void
	{
		$watched = new Watched(downAfter: 2000);
		config(['cache.stores.redislock.servers' => $watched->dsn()]);
		$this->assertTrue(Cache::lock('earlier', 100)->get());
		$master = $watched->master();
		$master->signal('STOP');
		$this->assertSame('done', Cache::lock('a', 100)->get(fn () => 'done'));
		$this->assertNotSame($master, $watched->master());
	}

	#[Group('stalls')]
	public function testAClusterThatStallsAndThenDies(): void
	{
		$cluster = new Cluster();
		config(['cache.stores.redislock.servers' => $cluster->dsn()]);
		$pause = fn () => $cluster->connect($this->key('a'))->must('CLIENT', 'PAUSE', '4000', 'WRITE');
		$pause();
		$this->assertSame('OK', Cache::lock('a', 100)->get($pause));
		$this->assertSame(0, $cluster->connect($this->key('a'))->must('EXISTS', $this->key('a')));
		$cluster->owner($this->key('a'))->kill();
		// The last try of a call may end as a timeout.
		$this->assertLessThanOrEqual(3, $this->attemptsUntilFailure());
	}

	public function testATimeoutOfRedislockWins(): void
	{
		config(['redislock.timeout' => 0.2]);
		$this->server->signal('STOP');
		$this->assertSame(1, $this->attemptsUntilFailure());
	}

	public function testItEndsWithTheReadTimeoutOfTheConnection(): void
	{
		config(['database.redis.stalled.read_timeout' => 1.5, 'database.redis.stalled.read_write_timeout' => 1.5]);
		$this->server->signal('STOP');
		$this->assertLessThanOrEqual(2, $this->attemptsUntilFailure());
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testTheLocksOfAFinishedJobWaitForRedisOnce(bool $isList): void
	{
		config(['redislock.timeout' => 0.5]);
		$reports = $this->collectReports();
		$names = array_map(static fn (int $id) => "sku:$id", range(1, 20));
		$locks = array_map(static fn ($name) => (new Fenced($name))->expireAfter(600), $isList ? [$names] : $names);
		dispatch_sync(new ScriptedJob(fn () => $this->server->signal('STOP'), $locks));
		$this->server->signal('CONT');
		$this->assertCount(1, $reports);
		$this->assertInstanceOf(FailureException::class, $reports[0]);
		$redis = $this->server->connect();
		$this->until(fn () => $redis->must('EXISTS', ...array_map($this->key(...), $names)) === 0);
	}

	#[Group('stalls')]
	public function testAListThatExpiresWhileItsReleaseWaitsIsNotReportedAsLost(): void
	{
		$reports = $this->collectReports();
		$pause = fn () => $this->server->connect()->must('CLIENT', 'PAUSE', '5000', 'WRITE');
		dispatch_sync(new ScriptedJob($pause, [(new Fenced(['a', 'b', 'c']))->expireAfter(3)]));
		$this->assertSame([], preg_grep('/"[ab]"/', array_map(static fn ($one) => $one->getMessage(), [...$reports])));
	}

	#[Group('stalls')]
	#[TestWith(['overlap'])]
	#[TestWith(['unique'])]
	#[TestWith(['fenced'])]
	#[TestWith(['task'])]
	public function testAReleaseThatFailsIsReported(string $kind): void
	{
		$reports = $this->collectReports();
		$work = fn () => $this->server->kill();
		match ($kind) {
			'overlap' => dispatch_sync(new ScriptedJob($work, [(new WithoutOverlapping('a'))->withPrefix('b')])),
			'unique' => (bool) dispatch(new UniqueScriptedJob($work, []))->onConnection('sync'),
			'fenced' => dispatch_sync(new ScriptedJob($work, [new Fenced('a')])),
			'task' => app(Schedule::class)->call($work)->name('a')->withoutOverlapping()->run($this->app),
		};
		$this->assertCount(1, $reports);
		$this->assertInstanceOf(FailureException::class, $reports[0]);
	}

	public function testAnApplicationGetsTheExceptionOfItsOwnRelease(): void
	{
		$lock = Cache::lock('a', 100);
		$this->assertTrue($lock->get());
		$this->server->kill();
		$this->assertThrows(fn () => $lock->release(), FailureException::class);
		$this->assertThrows(fn () => $lock->forceRelease(), ConnectionException::class);
	}

	public function testALateTaskLeavesTheLockOfTheNextOne(): void
	{
		$next = null;
		$task = app(Schedule::class)->call(function () use (&$task, &$next) {
			Cache::lock($task->mutexName())->forceRelease();
			$next = tap(Cache::lock($task->mutexName(), 100))->get();
		})->name('a')->withoutOverlapping();
		$task->run($this->app);
		$this->assertTrue($next->isOwnedByCurrentProcess());
	}

	private function attemptsUntilFailure(): int
	{
		$before = RedisLock::stats()['attempts'];
		$this->assertThrows(fn () => Cache::lock('a', 100)->get(), FailureException::class);
		return RedisLock::stats()['attempts'] - $before;
	}
}
