<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Tasks;

use App\Jobs\OverlappingJob;
use App\Jobs\UniqueJob;
use Cluster;
use DomainException;
use Illuminate\Console\Command;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Contracts\Console\Isolatable;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\File;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RedisServer;
use stdClass;
use Watched;

require_once __DIR__ . '/../../../../tests/php/include/cluster.inc';
require_once __DIR__ . '/../../../../tests/php/include/sentinel.inc';

/** The setting redislock.task_lease. TEST_LEASES=5 lets the tasks live for five leases. */
final class TaskLeaseTest extends QueueTestCase
{
	private const LEASE = 5;

	private array $variables = ['TEST_TIMEOUT' => '10'];

	protected function environment(): array
	{
		return $this->variables + parent::environment()
			+ ['REDISLOCK_TASK_LEASE' => (string) self::LEASE, 'TEST_TASK_FOLDER' => $this->file('')];
	}

	protected function setUp(): void
	{
		parent::setUp();
		mkdir($this->file(''));
	}

	protected function tearDown(): void
	{
		File::deleteDirectory($this->file(''));
		parent::tearDown();
	}

	public function testALockLastsAsLongAsItsTask(): void
	{
		$job = new OverlappingJob('a', [['hang']]);
		dispatch($job);
		$worker = $this->worker('--timeout=0');
		$this->assertHeard('begun', 'a');
		$this->start('expiring-background,expiring-closure');
		$this->start('early-background,foreground');
		$this->assertSame(0, $this->start('background')->wait());
		$this->start('closure');
		$this->start('orphan')->signal(SIGKILL);
		$this->start('signalled')->signal(SIGUSR1);
		$this->artisanProcess('test:task', 'isolated', '--isolated');
		$this->until(fn () => $this->runs('isolated') !== []);
		$tasks = ['foreground', 'background', 'closure', 'orphan', 'signalled'];
		$locks = [...$tasks, 'framework/command-test:task', $job->middleware()[0]->getLockKey($job)];
		$tokens = array_map(fn ($name) => $this->assertLocked(self::lockOf($name)), $locks);
		posix_kill($this->store()->client()->inspect('background', details: true)['details']['pid'], SIGTERM);
		// Its scheduler, and the task started after it, live on.
		$this->kill('early-background');

		$this->waitLeases();
		$this->until(fn () => !$this->anyHeld(['early-background', 'expiring-background', 'expiring-closure']));
		$this->assertSame(0, $this->scheduler(implode(',', $tasks))->wait());
		$this->assertSame(0, $this->artisanProcess('test:task', 'isolated', '--isolated')->wait());
		$this->assertSame($tokens, array_map(fn ($name) => $this->assertLocked(self::lockOf($name)), $locks));
		$this->assertTrue(self::lives($this->runs('expiring-closure')[0][0]), 'a loss must not interrupt');
		$sidecar = $this->store()->client()->inspect('background', details: true)['details'];
		$this->assertSame('schedule: test:task [renewal process]', $sidecar['label']);
		$this->assertTrue(self::lives($sidecar['pid']));

		$worker->signal(SIGKILL);
		foreach ([...$tasks, 'isolated'] as $task) {
			$this->assertCount(1, $this->runs($task));
			$this->kill($task);
		}
		$this->kill('expiring-background');
		foreach ($locks as $name) {
			$this->assertLessThanOrEqual(self::LEASE * 1000, $this->redis()->pttl($this->key(self::lockOf($name))));
		}
		$this->until(fn () => !$this->anyHeld($locks) && !self::lives($sidecar['pid']));

		$this->variables['REDISLOCK_TASK_LEASE'] = '600';
		$again = $this->start('background,foreground');
		File::cleanDirectory($this->file(''));
		$this->assertSame(0, $again->wait());
		$this->until(fn () => !$this->anyHeld($locks));
	}

	public function testATaskThatLostItsLockLeavesTheNextOneAlone(): void
	{
		$scheduler = $this->start('background,foreground');
		$shell = $this->runs('background')[0][1];
		$this->assertSame(0, $this->artisanProcess('schedule:clear-cache')->wait());
		$next = [Cache::store('stock')->lock('background', 600), Cache::store('stock')->lock('foreground', 600)];
		$this->assertSame([true, true], array_map(fn ($lock) => $lock->get(), $next));
		File::cleanDirectory($this->file(''));
		$this->assertSame(0, $scheduler->wait());
		$this->until(fn () => !self::lives($shell));
		$this->assertSame([true, true], array_map(fn ($lock) => $lock->release(), $next));
		$this->assertSame(2, substr_count($this->log(), 'A task lost its lock'));
	}

	public function testOtherLocksKeepTheirExpiry(): void
	{
		$this->start('single-closure');
		$this->assertLong($this->redis()->keys($this->key(self::lockOf('single-closure') . '????'))[0]);
		(new WithoutOverlapping('a'))->withPrefix('own:')->shared()->handle(new stdClass(), function () {
			$this->assertLocked('own:a');
			$this->assertLessThanOrEqual(self::LEASE, $this->redis()->ttl($this->key('own:a')));
			$this->store()->lock('inner', 3600)->get();
			dispatch(new UniqueJob('a'));
		});
		$this->assertFree('own:a');
		$this->assertLong($this->key('inner'));
		$this->assertLong($this->key(self::uniqueName(new UniqueJob('a'))));

		$this->variables['REDISLOCK_TASK_LEASE'] = 'null';
		$this->start('closure');
		$this->assertLong($this->key(self::lockOf('closure')));
	}

	public function testATaskThatCannotRenewGetsItsWholeExpiry(): void
	{
		$sudo = (new Schedule())->exec('true')->user('nobody')->runInBackground()->withoutOverlapping();
		$plain = (new Schedule())->exec('false')->withoutOverlapping();
		putenv('PHP_BINARY=/bin/false');
		try {
			foreach (['through sudo' => $sudo, 'did not start' => $plain] as $reason => $event) {
				$this->assertFalse($event->shouldSkipDueToOverlapping());
				$this->assertLong($this->key($event->mutexName()));
				$this->assertStringContainsString($reason, $this->log());
				$event->finish($this->app, 0);
				$this->assertFree($event->mutexName());
			}
		} finally {
			putenv('PHP_BINARY');
		}
	}

	public function testTheWarningNamesATemporaryFolderThatCannotBeWritten(): void
	{
		$process = $this->phpProcess('-d', 'sys_temp_dir=/proc', '-r', Process::EVALUATE, <<<'PHP'
			(new Illuminate\Console\Scheduling\Schedule())->exec('true')->withoutOverlapping()->run(app());
			PHP);
		$this->assertSame(0, $process->wait(), $process->output());
		$this->assertStringContainsString('a temporary file could not be created in /proc', $this->log());
	}

	public function testOnEveryDeployment(): void
	{
		[$cluster, $watched] = [new Cluster(), new Watched(downAfter: 60_000)];
		$nodes = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
		$events = [];
		foreach ([$cluster->dsn(), $watched->dsn(), array_map(fn ($node) => $node->dsn(), $nodes)] as $at => $servers) {
			config(["cache.stores.s$at" => ['driver' => 'redislock', 'servers' => $servers]]);
			if (is_array($servers)) {
				$this->store("s$at")->client()->initializeQuorum();
			}
			$foreground = (new Schedule())->useCache("s$at")->exec('true')->withoutOverlapping();
			$foreground->run($this->app);
			$this->assertSame([0, true], [$foreground->exitCode, $foreground->filtersPass($this->app)]);
			touch($file = $this->file("s$at"));
			$event = (new Schedule())->useCache("s$at")->exec("while [ -e $file ]; do sleep 0.1; done; exit");
			$event->withoutOverlapping()->runInBackground()->run($this->app);
			$event->mutex->detach($events[] = $event);
		}
		$free = fn () => array_map(fn ($event) => $event->filtersPass($this->app), $events);
		$this->waitLeases();
		$this->assertSame([false, false, false], $free());
		File::cleanDirectory($this->file(''));
		array_map(fn ($event) => $event->finish($this->app, 0), $events);
		$this->assertSame([true, true, true], $free());
	}

	public function testRenewalContinuesAfterAnErrorOfRedis(): void
	{
		$server = RedisServer::start();
		$redis = $server->connect();
		config(['cache.stores.own' => ['driver' => 'redislock', 'servers' => $server->dsn(query: 'timeout=20')]]);
		touch($file = $this->file('own'));
		$event = (new Schedule())->useCache('own')->exec("while [ -e $file ]; do sleep 0.1; done; exit");
		$event->withoutOverlapping()->runInBackground()->run($this->app);
		// From here on only the sidecar renews.
		$event->mutex->detach($event);
		[$key] = $redis->must('KEYS', '*' . $event->mutexName());

		$redis->must('ACL', 'SETUSER', 'default', '-@scripting');
		// The lock outlasts the outage however slow this test is. Only a renewal gives it an expiry again.
		$this->assertSame(1, $redis->must('PERSIST', $key));
		$this->until(fn () => $redis->must('ACL', 'LOG') !== []);
		$redis->must('ACL', 'SETUSER', 'default', '+@all');
		$this->until(fn () => $redis->must('PTTL', $key) > 0);

		$event->finish($this->app, 0);
		$this->assertSame(0, $redis->must('EXISTS', $key));
	}

	public function testItEndsWithACommandThatFails(): void
	{
		Artisan::registerCommand(new class extends Command implements Isolatable {
			protected $signature = 'fails';

			private int $id = 0;

			public function isolatableId(): int
			{
				return $this->id;
			}

			public function handle(): void
			{
				$this->id++;
				throw new DomainException();
			}
		});
		$this->assertThrows(fn () => Artisan::call('fails --isolated'), DomainException::class);
		$task = app(Schedule::class)->call(fn () => throw new DomainException())->name('a')->withoutOverlapping();
		$this->assertThrows(fn () => $task->run($this->app), DomainException::class);
		$this->assertSame([], $this->redis()->keys($this->key('framework*')));
	}

	public function testZeroTurnsItOff(): void
	{
		config(['redislock.task_lease' => '0']);
		$ran = false;
		(new WithoutOverlapping('a'))->handle(new stdClass(), function () use (&$ran) {
			$ran = true;
		});
		$this->assertTrue($ran);
	}

	public function testAnInvalidSetting(): void
	{
		config(['redislock.task_lease' => true]);
		$this->expectExceptionMessage('redislock.task_lease must be null or 1 to 2678400 seconds, not true');
		(new WithoutOverlapping('a'))->handle(new stdClass(), fn () => null);
	}

	private function waitLeases(): void
	{
		Cache::lock('timer', self::LEASE * (float) (getenv('TEST_LEASES') ?: 1.05))->get();
		$this->until(fn () => !$this->anyHeld(['timer']));
	}

	private function scheduler($tasks)
	{
		$this->variables['TEST_TASKS'] = $tasks;
		return $this->artisanProcess('schedule:run');
	}

	private function start($tasks)
	{
		$scheduler = $this->scheduler($tasks);
		foreach (explode(',', $tasks) as $task) {
			$this->until(fn () => $this->runs($task) !== []);
		}
		return $scheduler;
	}

	/** The shell of a background task goes first, or it would run schedule:finish. */
	private function kill($task): void
	{
		[$pid, $parent] = $this->runs($task)[0];
		if (str_contains($task, 'background')) {
			posix_kill($parent, SIGKILL);
		}
		posix_kill($pid, SIGKILL);
		unlink($this->file($task));
	}

	private function runs($task): array
	{
		return array_map(fn ($line) => sscanf($line, '%d %d'), @file($this->file($task)) ?: []);
	}

	private function anyHeld($names): bool
	{
		return array_filter($names, fn ($name) => Cache::client()->inspect(self::lockOf($name))['held']) !== [];
	}

	private function assertLong($key): void
	{
		$this->assertGreaterThan(self::LEASE * 10, $this->redis()->ttl($key), $key);
	}

	private function file($task): string
	{
		return "$_SERVER[TEST_WORK]/$this->id/$task";
	}

	private function log(): string
	{
		return file_get_contents($this->environment()['TEST_LOG']);
	}

	private static function lockOf($task): string
	{
		return str_contains($task, 'closure') ? 'framework/schedule-' . sha1($task) : $task;
	}

	private static function lives($pid): bool
	{
		return preg_match('/\) [^Z]/', (string) @file_get_contents("/proc/$pid/stat")) === 1;
	}
}
