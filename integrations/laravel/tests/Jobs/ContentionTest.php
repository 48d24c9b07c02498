<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\PlainJob;
use App\Jobs\UniqueJob;
use Illuminate\Queue\Jobs\BeanstalkdJob;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\QueueTestCase;

/** What happens to a fenced job that finds its lock held. */
final class ContentionTest extends QueueTestCase
{
	protected function environment(): array
	{
		return parent::environment() + ['TEST_TIMEOUT' => '10'];
	}

	#[DataProvider('queues')]
	public function testFiftyJobsWithOneTry($queue): void
	{
		$this->useQueue($queue);
		($lock = Cache::lock('a', 600))->get();
		$fenced = (new Fenced('a'))->requeueFor(600)->releaseAfter(1, 1)->waitFor(0.03);
		foreach (range(1, 50) as $id) {
			dispatch((new PlainJob("$id"))->through([$fenced]));
		}
		array_map(fn () => $this->worker(), range(1, 5));
		$this->until(fn () => substr_count($this->log(), 'found its lock held') >= 50);
		$lock->release();
		$done = array_map(fn () => $this->assertHeard('done', $this->hear()['job'], 1)['job'], range(1, 50));
		$this->assertEqualsCanonicalizing(range(1, 50), $done);
		$this->until(fn () => $this->jobsInQueue() === 0);
		$this->assertSame(0, DB::table('failed_jobs')->count());
		$this->assertNothingSaid();
	}

	#[DataProvider('queues')]
	public function testTheTimeEndsAndARetryRestartsIt($queue): void
	{
		$this->useQueue($queue);
		($lock = Cache::lock('a', 600))->get();
		dispatch((new PlainJob('a'))->through([(new Fenced('a'))->requeueFor(250)]));
		$this->work(4);
		$this->assertSame(1, $this->jobsInQueue());
		$this->work(1);
		$this->assertStringContainsString('attempted too many times', DB::table('failed_jobs')->sole()->exception);
		Artisan::call('queue:retry', ['id' => ['all']]);
		$this->work(2);
		$lock->release();
		$this->work(1);
		$this->assertHeard('begun', 'a', 1);
	}

	#[TestWith(['redis', 'phpredis'])]
	#[TestWith(['redis', 'predis'])]
	#[TestWith(['database', 'phpredis'])]
	public function testTheJobKeepsItsAttemptsChainAndUniqueness($queue, $client): void
	{
		$this->useClient($client);
		$this->useQueue($queue);
		$job = (new UniqueJob('ä/', [['release 0'], []]))->through([(new Fenced('a'))->requeueFor(3600)]);
		dispatch($job->chain([new PlainJob('next')]));
		$this->work(1);
		$this->assertHeard('begun', 'ä/', 1);
		$this->assertHeard('done', 'ä/', 1);
		($lock = Cache::lock('a', 600))->get();
		$this->work(3);
		$this->assertNothingSaid();
		$this->assertLocked(self::uniqueName($job));
		$lock->release();
		$this->work(2);
		$this->assertHeard('begun', 'ä/', 2);
		$this->assertHeard('done', 'ä/', 2);
		$this->assertHeard('begun', 'next', 1);
		$this->assertFree(self::uniqueName($job));
		$this->assertSame(0, $this->jobsInQueue());
	}

	public function testAnotherQueueDriverIsRefused(): void
	{
		$job = new PlainJob('a');
		$job->setJob(new class extends BeanstalkdJob {
			public function __construct()
			{
			}

			public function getRawBody(): string
			{
				return '{}';
			}
		});
		$this->expectExceptionMessage('requeueFor() needs a redis or database queue');
		(new Fenced('a'))->requeueFor(60)->handle($job, fn () => null);
	}

	#[TestWith([null])]
	#[TestWith([1])]
	public function testThreeStartsOneRun($limit): void
	{
		$fenced = (new Fenced('a'))->holdAtLeast(3600)->dontRelease();
		if ($limit !== null) {
			$fenced->atMost($limit);
		}
		foreach ([['throw x'], ['fail'], ['release 600'], [], [], []] as $id => $steps) {
			dispatch((new PlainJob("$id", [$steps]))->through([$fenced]));
		}
		$worker = $this->worker('--stop-when-empty');
		$this->assertSame(0, $worker->wait());
		$said = array_map(json_decode(...), $this->redis(3)->lRange("$this->id:said", 0, -1));
		$this->assertSame(['0', '1', '2', '3'], array_values(array_unique(array_column($said, 'job'))));
		$holder = "/PlainJob [-0-9a-f]{36} \(pid $worker->pid on \S+, since \S+, finished: minimum hold\)/";
		$this->assertSame(2, preg_match_all($holder, $this->log()));
		Artisan::call('redislock:inspect', ['name' => $limit === null ? 'a' : 'a:semaphore']);
		$this->assertMatchesRegularExpression($holder, Artisan::output());
	}

	public function testTheMinimumHoldInAnApplicationsTests(): void
	{
		$this->freezeTime();
		$fenced = (new Fenced('a'))->onStore('array')->holdAtLeast(60)->dontRelease();
		$run = fn () => $fenced->handle(new PlainJob('a'), function () {
			$this->travel(20)->seconds();
			return 'ran';
		});
		$this->assertSame('ran', $run());
		$this->travel(39)->seconds();
		$this->assertNull($run());
		$this->travel(2)->seconds();
		$this->assertSame('ran', $run());
	}

	public function testALabelStaysText(): void
	{
		($lock = Cache::client()->lock('a', 600, label: '<error>x</error>'))->acquire();
		foreach ([[], ['--json' => true]] as $options) {
			Artisan::call('redislock:inspect', ['name' => $lock->name] + $options);
			$this->assertStringContainsString('<error>x<', Artisan::output());
		}
	}

	/** Takes one job at a time, 100 seconds apart by Laravel's clock. */
	private function work($times): void
	{
		foreach (range(1, $times) as $ignored) {
			$this->travel(100)->seconds();
			Artisan::call('queue:work', ['--once' => true, '--sleep' => 0, '--tries' => 2]);
		}
	}

	private function log(): string
	{
		return (string) @file_get_contents($this->environment()['TEST_LOG']);
	}
}
