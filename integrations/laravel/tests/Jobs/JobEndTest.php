<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\ScriptedJob;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use ReflectionProperty;
use WeakReference;

/** The work that waits for the end of a job, and what the process keeps afterwards. */
final class JobEndTest extends ContendedQueueTestCase
{
	public function testALongJobDoesNotKeepItsFinishedOnceCalls(): void
	{
		dispatch_sync(new ScriptedJob(function (): void {
			$db = WeakReference::create(DB::connection());
			Once::run('1', static fn () => DB::afterCommit(static fn () => null));
			DB::purge();
			gc_collect_cycles();
			$this->assertTrue($db->get() === null, 'the call still holds its connection');
		}, []));
	}

	/** Each later job would search them all, so an import would take quadratic time. */
	public function testAnOpenTransactionDoesNotKeepTheRunsOfItsFinishedJobs(): void
	{
		DB::beginTransaction();
		dispatch_sync(new ScriptedJob(function (ScriptedJob $job): void {
			Once::run('1', static fn () => DB::afterCommit(static fn () => $job));
		}, []));
		$runs = count((new ReflectionProperty(JobRun::class, 'all'))->getValue());
		DB::commit();
		$this->assertSame(0, $runs);
	}

	/** The command config:cache also boots a second application, which replaces the container. */
	public function testAJobThatReplacesTheContainerStillWakesTheNext(): void
	{
		dispatch(new ScriptedJob(function (): void {
			dispatch(self::job('parked'));
			$this->workOnce();
			$this->createApplication();
		}, [Fenced::writes('a')]));
		$this->runJobs(2);
		$this->assertSame([1, ['parked']], [$this->refusals(), $this->jobsThatSaid()]);
	}
}
