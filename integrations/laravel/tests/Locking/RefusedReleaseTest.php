<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Jobs\ScriptedJob;
use App\Jobs\UniqueScriptedJob;
use App\Jobs\UniqueUntilProcessingJob;
use Closure;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RedisLock\Pdo\Schema;
use RedisServer;

require_once __DIR__ . '/../../../common/tests/pause.inc';
require_once __DIR__ . '/../../../../tests/php/include/sentinel.inc';

/** The locks' server answers NOREPLICAS as the work ends, until the pause before the first repeat of the release. */
final class RefusedReleaseTest extends QueueTestCase
{
	private RedisServer $server;

	private int $refusals = 0;

	protected function environment(): array
	{
		return parent::environment() + ['REDISLOCK_TASK_LEASE' => '5'];
	}

	protected function setUp(): void
	{
		parent::setUp();
		$this->server = RedisServer::start(tcp: true);
		config([
			'cache.default' => 'refusing',
			'cache.stores.refusing' => ['driver' => 'redislock', 'servers' => $this->server->tcpDsn(), 'prefix' => ''],
		]);
		$this->app->forgetInstance('cache.store');
	}

	protected function tearDown(): void
	{
		ScriptedJob::$scripts = [];
		unset($GLOBALS['before_repeat'], $this->server);
		parent::tearDown();
	}

	#[TestWith(['WithoutOverlapping'])]
	#[TestWith(['Fenced'])]
	#[TestWith(['Fenced with atMost()'])]
	#[TestWith(['a unique job'])]
	#[TestWith(['a unique job that fails before it starts'])]
	#[TestWith(['run()'])]
	#[TestWith(['a route'])]
	#[TestWith(["a lock's callback"])]
	#[TestWith(['a scheduled task'])]
	public function testTheReleaseIsRepeated(string $holder): void
	{
		$reports = $this->collectReports();
		$this->hold($holder, $this->refuse(...));
		$this->assertSame([1, [], 0, ''], [$this->refusals, $this->locks(), count($reports), $this->log()]);
	}

	public function testATaskThatHasLostItsLockIsStillLogged(): void
	{
		$this->hold('a scheduled task', function (): void {
			$this->send('FLUSHALL');
			$this->refuse();
		});
		$this->assertSame([1, 1], [$this->refusals, substr_count($this->log(), 'A task lost its lock')]);
	}

	public function testATaskWhoseLeaseEndsDuringTheRefusalHasNotLostItsLock(): void
	{
		$reports = $this->collectReports();
		$expire = fn () => $this->until(fn () => $this->locks() === []);
		$this->hold('a scheduled task', fn () => $this->refuse($expire));
		$this->assertSame([['NOREPLICAS'], ''], [array_column([...$reports], 'redisCode'), $this->log()]);
	}

	public function testASeriesOfReleasesOnlyWaitsOnceForALastingRefusal(): void
	{
		$reports = $this->collectReports();
		$waiting = [];
		$GLOBALS['before_repeat'] = function () use (&$waiting, $reports): void {
			$waiting[count($reports)] = true;
		};
		$refuse = fn () => $this->send('CONFIG', 'SET', 'min-replicas-to-write', 1);
		$under = static fn (string $name, Closure $work) => static fn () => Cache::lock($name, 600)->get($work);
		$under('a', $under('b', $under('c', $refuse)))();
		$this->assertSame([[0], 3], [array_keys($waiting), count($reports)]);
	}

	private function hold(string $holder, Closure $work): void
	{
		$run = function (object $job): void {
			dispatch($job);
			$this->workNextJob('redis', $this->id, new WorkerOptions(sleep: 0));
		};
		match ($holder) {
			'WithoutOverlapping' => $run(new ScriptedJob(fn () => $work(), [new WithoutOverlapping('a')])),
			'Fenced' => $run(new ScriptedJob(fn () => $work(), [new Fenced('a')])),
			'Fenced with atMost()' => $run(new ScriptedJob(fn () => $work(), [(new Fenced('a'))->atMost(2)])),
			'a unique job' => $run(new UniqueScriptedJob(fn () => $work(), [], 'a')),
			'a unique job that fails before it starts' => [
				Event::listen(static fn (JobProcessing $event) => [$work(), $event->job->fail()]),
				$run(new UniqueUntilProcessingJob('a')),
			],
			'run()' => (new Fenced('a'))->run(fn () => $work()),
			'a route' => [
				Schema::create($this->app['db']->getPdo()),
				Route::post('/', fn () => $work())->middleware(FencedRoute::using('a')),
				$this->postJson('/')->assertOk(),
			],
			"a lock's callback" => Cache::lock('a', 600)->get(fn () => $work()),
			'a scheduled task' =>
				(new Schedule())->call(fn () => $work())->name('a')->withoutOverlapping()->run($this->app),
		};
	}

	private function refuse(?Closure $beforeItEnds = null): void
	{
		$this->send('CONFIG', 'SET', 'min-replicas-to-write', 1);
		$GLOBALS['before_repeat'] = function () use ($beforeItEnds): void {
			unset($GLOBALS['before_repeat']);
			$beforeItEnds?->__invoke();
			$this->refusals++;
			$this->send('CONFIG', 'SET', 'min-replicas-to-write', 0);
		};
	}

	private function locks(): array
	{
		return preg_grep('/:redislock:/', $this->send('KEYS', '*'), PREG_GREP_INVERT);
	}

	private function send(string|int ...$command): mixed
	{
		return $this->server->connect()->must(...$command);
	}

	private function log(): string
	{
		return (string) @file_get_contents($this->environment()['TEST_LOG']);
	}
}
