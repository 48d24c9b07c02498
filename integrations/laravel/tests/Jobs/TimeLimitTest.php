<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\Laravel\Tests\Support\Process;

/** A job's lock is renewed until the timeout that really applies, plus one TTL of 30 seconds. */
final class TimeLimitTest extends ApplicationTestCase
{
	private const FOREVER = 86430;

	/** Each job runs the next one synchronously, and the last one prints the times of its lock. */
	private const JOBS = <<<'CODE'
		class Timed extends App\Jobs\ScriptedJob { public $timeout; }
		class Bare implements Illuminate\Contracts\Queue\ShouldQueue {
			public function __construct(public $timeout) {}
			public function middleware() { return [new RedisLock\Laravel\Fenced('a')]; }
			public function handle() { show($this); }
		}
		function show($job) {
			$lock = RedisLock\Laravel\Cache\Fences::of($job, 'a');
			$field = $lock instanceof RedisLock\Laravel\Cache\LocalFence ? 'lease' : 'ttl';
			$field = $lock instanceof RedisLock && extension_loaded('redislock') ? 'renewFor' : $field;
			preg_match("/\\[$field\\b.*?\\] => (\\d+)/", print_r($lock, true), $seconds);
			echo $seconds[1], ' ';
		}
		function job(array $timeouts, string $how) {
			$timeout = array_shift($timeouts);
			if ($how === 'bare' && $timeouts === []) {
				return new Bare($timeout);
			}
			$next = fn () => job($timeouts, $how);
			$fenced = [new RedisLock\Laravel\Fenced('a')];
			$job = $timeouts === [] ? new Timed(show(...), $fenced) : new Timed(fn () => match ($how) {
				'sync' => dispatch_sync($next()),
				'bare' => app('queue')->connection('sync')->push($next()),
				'chain' => Bus::chain([new Timed(fn () => null, []), $next()])->onConnection('sync')->dispatch(),
				'deferred' => Illuminate\Support\defer(fn () => dispatch_sync($next())),
			}, []);
			$job->timeout = $timeout;
			return $job;
		}
		CODE;

	private const WORK = <<<'CODE'
		config(['queue.connections.redis.retry_after' => 900, 'queue.failed.driver' => 'null']);
		app()['env'] = $environment ?? 'production';
		foreach ($jobs as $timeouts) {
			dispatch(job($timeouts, $how));
		}
		Artisan::call('queue:work', ['--sleep' => 0, '--stop-when-empty' => true] + $options);
		dispatch_sync(job([null], 'sync'));
		CODE;

	/** Debian's command-line PHP always has pcntl, so this hides it from the worker and from the package. */
	private const WITHOUT_PCNTL = <<<'CODE'
		foreach (['Illuminate\Queue', 'RedisLock\Laravel\Queue'] as $namespace) {
			eval("namespace $namespace; function extension_loaded(\$name) { return \$name !== 'pcntl'; }");
		}
		CODE;

	public static function ways(): array
	{
		return [['sync'], ['chain'], ['deferred']];
	}

	#[DataProvider('ways')]
	#[Group('since-12')]
	public function testASynchronousJobHasTheTimeoutOfTheWorkersJob(string $how): void
	{
		$jobs = [[600, null], [null], [null, null], [50, null], ['600', 5], [100, 700], [0, null], [0, 5]];
		$expected = [630, 130, 130, 80, 630, 730, self::FOREVER, self::FOREVER];
		if ($how !== 'deferred') {
			[$jobs[], $expected[]] = [[600, 5, null], 630];
			[$jobs[], $expected[]] = [[null, 600, null], 130];
		}
		[$jobs[], $expected[]] = [[0, 100_000], 100_030];
		// The last job runs after the worker has stopped.
		$this->assertSame([...$expected, self::FOREVER], $this->times($jobs, ['--timeout' => 100], $how));
	}

	public function testAWorkerThatTakesOneJob(): void
	{
		$this->assertSame([630, self::FOREVER], $this->times([[600, 5]], ['--once' => true]));
		$this->assertSame([self::FOREVER, self::FOREVER], $this->times([[600, null]], ['--once' => true]));
	}

	/** The listener keeps the finished job in memory, as a package for monitoring may. */
	public function testAFinishedJobDoesNotLendItsTimeout(): void
	{
		$before = 'Event::listen(fn (Illuminate\Queue\Events\JobProcessed $event) => $GLOBALS["seen"][] = $event);';
		$this->assertSame([600, 30], $this->times([[599]], ['--timeout' => 0], before: $before, polyfill: true));
	}

	#[Group('since-13')]
	public function testAWorkerThatLetsItsJobGoOnDoesNotShortenTheLock(): void
	{
		$before = 'Illuminate\Queue\Worker::$killOnTimeout = false;';
		$this->assertSame([130, self::FOREVER], $this->times([[50, null]], ['--timeout' => 100], before: $before));
	}

	public function testALocalLockLastsForTheWholeJob(): void
	{
		$before = '$environment = "local"; config(["cache.default" => "array"]);';
		$this->assertSame([601, 30, 86400, 86400], $this->times([[600], [5], [0]], [], before: $before));
	}

	#[Group('since-12')]
	public function testTheWorkersTimeoutIsComparedWithRetryAfter(): void
	{
		$this->times([[null]], ['--timeout' => 900]);
		$this->assertStringContainsString('may run for 900 s', file_get_contents($this->environment()['TEST_LOG']));
	}

	#[Group('since-12')]
	public function testWithoutPcntlTheLockLastsUntilRetryAfter(): void
	{
		$times = fn (array $jobs) => $this->times($jobs, ['--timeout' => 100], before: self::WITHOUT_PCNTL);
		$reports = fn () => substr_count((string) @file_get_contents($this->environment()['TEST_LOG']), 'no pcntl');
		$this->assertSame([900, 920, 900, self::FOREVER, self::FOREVER], $times([[5], [890], [600, null], [0]]));
		$onLaptop = self::WITHOUT_PCNTL . '$environment = "local";';
		$this->assertSame([1030, self::FOREVER], $this->times([[50, null]], ['--timeout' => 1000], before: $onLaptop));
		$this->assertSame([900, self::FOREVER], $this->times([[null]], ['--timeout' => 100], before: $onLaptop));
		$this->assertSame(0, $reports());
		$this->assertSame([900, 900, 900, self::FOREVER], $times([[null], [null], [null, null]]));
		$this->assertSame(1, $reports());
	}

	public function testThePolyfillsTtlCoversTheTimeout(): void
	{
		$times = $this->times([[599, null], [599, 5], [0, 99]], ['--timeout' => 0], polyfill: true);
		$this->assertSame([600, 600, 100, 30], $times);
		$times = $this->times([[5]], ['--timeout' => 0], before: self::WITHOUT_PCNTL, polyfill: true);
		$this->assertSame([900, 30], $times);
	}

	/** Laravel does not give such a job its entry in the queue, but it still enforces its timeout. */
	public function testAJobWithoutInteractsWithQueueKeepsItsLockUntilItsTimeout(): void
	{
		$jobs = [[599], [299, null], [null]];
		$this->assertSame([600, 300, 30, 30], $this->times($jobs, ['--timeout' => 0], 'bare', polyfill: true));
		$this->assertSame(array_fill(0, 4, self::FOREVER), $this->times($jobs, ['--timeout' => 0], 'bare'));
	}

	/** The jobs run inside one that has no limit, and after the worker has stopped. */
	#[Group('since-12')]
	public function testWithoutALimitThePolyfillsTtlIsAtLeastTheWorkersTimeout(): void
	{
		$this->assertSame([200, 200], $this->times([[0, null]], ['--timeout' => 199], polyfill: true));
	}

	/** Laravel calls failed() and the listeners when its alarm has already gone off, so nothing limits their time. */
	#[Group('since-12')]
	public function testATimeoutThatHasPassedDoesNotShortenTheLock(): void
	{
		$before = <<<'CODE'
			$cleanUp = fn () => dispatch_sync(job([null], 'sync'));
			Event::listen(Illuminate\Queue\Events\JobTimedOut::class, $cleanUp);
			$job = new Timed(fn () => posix_kill(getmypid(), SIGALRM), [], failed: $cleanUp);
			$job->timeout = 50;
			dispatch($job);
			[$jobs, $options, $how] = [[], ['--timeout' => 100], 'sync'];
			CODE;
		// If the job cannot be tried again, it has failed before the listeners are called.
		foreach ([1 => '130 130', 2 => '130'] as $tries => $expected) {
			$code = "$before \$options['--tries'] = $tries;";
			$process = $this->phpProcess('-r', Process::EVALUATE, self::JOBS . $code . self::WORK);
			$this->assertNotSame(0, $process->wait());
			$this->assertSame($expected, trim($process->output()));
		}
	}

	/**
	 * @param list<list<int|string|null>> $jobs for each queued job, its timeout and those of the jobs inside it
	 * @return list<int> for how long each lock is renewed; with the polyfill, its TTL
	 */
	private function times(
		array $jobs,
		array $options,
		string $how = 'sync',
		string $before = '',
		bool $polyfill = false,
	): array {
		$variables = 'extract(' . var_export(compact('jobs', 'options', 'how'), true) . ');';
		$code = $before . $variables . self::JOBS . self::WORK;
		$process = $polyfill
			? Process::withPolyfill($code, $this->environment())
			: $this->phpProcess('-r', Process::EVALUATE, $code);
		$this->assertSame(0, $process->wait(), $process->output());
		return array_map(intval(...), explode(' ', trim($process->output())));
	}
}
