<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use ArrayObject;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Event;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Events\FencedJobSkipped;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\NotAcquiredException;
use RuntimeException;

/** What a team can see of a job that has found its lock held. */
final class SkippedJobTest extends ContendedQueueTestCase
{
	#[DataProvider('queues')]
	public function testTheLogAndTheEventNameTheOutcome(string $queue): void
	{
		$this->useQueue($queue);
		config(['logging.channels.stderr.replace_placeholders' => true]);
		$events = $this->collectEvents();
		$name = "{outcome} {job}\n";
		dispatch((new PlainJob('free'))->through([new Fenced($name)]));
		$this->runJobs();
		Cache::lock($name, 600)->get();
		dispatch((new PlainJob('a'))->through([(new Fenced($name))->releaseAfter(600)]));
		dispatch((new PlainJob('b'))->through([(new Fenced($name))->dontRelease()]));
		dispatch(self::job('c', lock: $name));
		$this->runJobs(3);
		$sync = (new PlainJob('d'))->through([new Fenced($name)]);
		$this->assertThrows(fn () => dispatch_sync($sync), NotAcquiredException::class);

		$outcomes = ['a' => 'requeued', 'b' => 'deleted', 'c' => 'requeued', 'd' => 'failed'];
		$expected = array_map(fn ($id, $outcome) => [$id, $name, $outcome], array_keys($outcomes), $outcomes);
		$this->assertSame($expected, [...$events]);
		$line = '/INFO: A job found its lock held \{"job":"App.*","lock":"\{outcome} \{job}\?",.*"outcome":"(\w+)"}/';
		preg_match_all($line, file_get_contents($this->environment()['TEST_LOG']), $logged);
		$this->assertSame(array_values($outcomes), $logged[1]);
		$this->assertSame([['free'], 2], [$this->jobsThatSaid(), $this->jobsInQueue()]);
	}

	public function testTheArrayStoreOfATestHasTheEventToo(): void
	{
		config(['cache.default' => 'array']);
		$events = $this->collectEvents();
		Cache::lock('a', 600)->get();
		dispatch_sync((new PlainJob('a'))->through([(new Fenced('a'))->dontRelease()]));
		$this->assertSame([['a', 'a', 'deleted']], [...$events]);
	}

	public static function obstacles(): iterable
	{
		foreach (['redis', 'database'] as $queue) {
			foreach (['a listener throws', 'the log throws', 'a fake'] as $obstacle) {
				yield [$queue, $obstacle];
			}
		}
	}

	#[DataProvider('obstacles')]
	public function testNoJobIsLostOrDuplicated(string $queue, string $obstacle): void
	{
		$this->useQueue($queue);
		$reports = $obstacle === 'the log throws' ? [] : $this->collectReports();
		match ($obstacle) {
			'a listener throws' => Event::listen(fn (FencedJobSkipped $event) => throw new RuntimeException()),
			'the log throws' => Event::listen(fn (MessageLogged $line) => throw new RuntimeException()),
			'a fake' => Event::fake(FencedJobSkipped::class),
		};
		$failures = new ArrayObject();
		Event::listen(fn (JobFailed $event) => $failures->append($event->exception));
		($lock = Cache::lock('a', 6000))->get();
		dispatch(self::job('parked'));
		dispatch((new PlainJob('released'))->through([(new Fenced('a'))->requeueFor(6000)->releaseAfter(600)]));
		dispatch((new PlainJob('dropped'))->through([(new Fenced('a'))->dontRelease()]));
		$this->runJobs(3);
		$this->assertSame(2, $this->jobsInQueue());
		$lock->release();
		$this->travel(601)->seconds();
		$this->runJobs(3);
		$this->assertEqualsCanonicalizing(['parked', 'released'], $this->jobsThatSaid());
		$this->assertSame([0, 0], [$this->jobsInQueue(), count($failures)]);
		$this->assertCount($obstacle === 'a listener throws' ? 3 : 0, $reports);
		if ($obstacle === 'a fake') {
			Event::assertDispatchedTimes(FencedJobSkipped::class, 3);
		}
	}

	public function testATestThatFakesAllEventsStillHasItsJobReleased(): void
	{
		Event::fake();
		Cache::lock('a', 600)->get();
		$job = (new PlainJob('a'))->withFakeQueueInteractions();
		(new Fenced('a'))->handle($job, $this->fail(...));
		$job->assertReleased();
		Event::assertDispatched(fn (FencedJobSkipped $event) => $event->job === $job && $event->outcome === 'requeued');
	}

	public function testInspectSaysThatRequeuedJobsAreNotCounted(): void
	{
		$inspect = function (): string {
			Artisan::call('redislock:inspect', ['name' => 'a']);
			return Artisan::output();
		};
		dispatch(new ScriptedJob($inspect, [Fenced::writes('a')]));
		$this->runJobs();
		$this->assertStringContainsString('Requeued jobs are not counted', ScriptedJob::$result);
		$this->assertStringNotContainsString('Requeued', $inspect());
		$held = Cache::client()->lock('a', 600, label: 'a report')->synchronized($inspect);
		$this->assertStringContainsString('holder: a report', $held);
		$this->assertStringNotContainsString('Requeued', $held);
	}

	private function collectEvents(): ArrayObject
	{
		$events = new ArrayObject();
		Event::listen(fn (FencedJobSkipped $it) => $events->append([$it->job->id, $it->lock, $it->outcome]));
		return $events;
	}
}
