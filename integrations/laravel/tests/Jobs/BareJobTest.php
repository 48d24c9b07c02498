<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\BareJob;
use App\Jobs\ScriptedJob;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Event;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use stdClass;

/** A job without InteractsWithQueue throws where another would go back to the queue. */
final class BareJobTest extends QueueTestCase
{
	/** @var list<string> */
	private array $failures = [];

	protected function setUp(): void
	{
		parent::setUp();
		Event::listen(JobFailed::class, fn (JobFailed $event) => $this->failures[] = $event->exception->getMessage());
	}

	protected function tearDown(): void
	{
		ScriptedJob::$scripts = [];
		ScriptedJob::$result = null;
		parent::tearDown();
	}

	public function testItsRedeliveryFailsAndADuplicateIsDropped(): void
	{
		dispatch(new BareJob(dontRelease: true, hangs: true));
		$worker = $this->worker('--once');
		$this->assertHeard('begun', 'bare');
		$worker->end();

		dispatch(new BareJob(dontRelease: true));
		$this->work(tries: 1);
		$this->assertSame([[], 1], [$this->failures, $this->jobsInQueue()]);

		$this->travel(1000)->seconds();
		$this->work(tries: 3);
		$this->assertSame([[], 1], [$this->failures, $this->jobsInQueue()]);
		$this->work(tries: 3);
		$this->assertFailedForTheTrait();
	}

	public function testItFailsIfItWouldBeRequeued(): void
	{
		$this->assertTrue(Cache::lock('a', 1000)->get());
		dispatch(new BareJob(dontRelease: false));
		$this->work(tries: 1);
		$this->assertFailedForTheTrait();
	}

	public function testAnotherObjectIsNotTakenForTheRunningJob(): void
	{
		$inner = fn () => (new Fenced('a'))->dontRelease()->handle(new stdClass(), fn () => 'ran') ?? 'dropped';
		dispatch_sync(new ScriptedJob($inner, [new Fenced('a')]));
		$this->assertSame('dropped', ScriptedJob::$result);
	}

	private function work(int $tries): void
	{
		$this->workNextJob($this->queue, $this->id, new WorkerOptions(sleep: 0, maxTries: $tries));
	}

	private function assertFailedForTheTrait(): void
	{
		$this->assertCount(1, $this->failures);
		$this->assertStringContainsString('needs the trait InteractsWithQueue', $this->failures[0]);
		$this->assertNothingSaid();
	}
}
