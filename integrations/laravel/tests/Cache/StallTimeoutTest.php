<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use App\Jobs\StallingJob;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\ConnectionException;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RedisServer;

require_once __DIR__ . '/../../../../tests/php/include/cluster.inc';

/** A stall that outlasts the timeout of a job. */
#[Group('stalls')]
final class StallTimeoutTest extends QueueTestCase
{
	protected string $queue = 'database';

	private RedisServer $server;

	protected function tearDown(): void
	{
		unset($this->server);
		parent::tearDown();
	}

	public function testAFinishedJobIsNotKilledForItsReleases(): void
	{
		$worker = $this->stall(['fenced', 'overlap'], ['stall']);
		$this->assertHeard('done', 'a');
		$this->assertSame(0, $worker->wait(), $worker->output());
		$this->assertSame([0, 0], [$this->jobsInQueue(), DB::table('failed_jobs')->count()]);
		$log = (string) file_get_contents($this->environment()['TEST_LOG']);
		$this->assertSame(2, substr_count($log, '.ERROR: '), $log);
	}

	public function testTheTimeoutStillEndsAJobThatHangsAfterARelease(): void
	{
		$worker = $this->stall(['callback'], ['stall', 'hang']);
		$this->assertNotSame(0, $worker->wait());
		$this->assertStringContainsString('has timed out', DB::table('failed_jobs')->value('exception'));
	}

	public function testALongTimeoutOfRedislockLeavesNoTimeForARetry(): void
	{
		$worker = $this->stall(['fenced'], ['stall'], 22, '?timeout=7');
		$this->assertHeard('done', 'a');
		$this->assertSame(0, $worker->wait(), $worker->output());
		$this->assertSame([0, 0], [$this->jobsInQueue(), DB::table('failed_jobs')->count()]);
	}

	public function testAQuickFailureIsRetriedCloseToTheTimeout(): void
	{
		$calls = 0;
		pcntl_signal(SIGALRM, SIG_IGN);
		pcntl_alarm(6);
		try {
			$result = $this->store()->retry(afterWork: true)->call(function () use (&$calls) {
				return ++$calls < 3 ? throw new ConnectionException('Connection refused') : 'released';
			});
			$this->assertSame('released', $result);
			$this->assertGreaterThan(0, pcntl_alarm(0));
		} finally {
			pcntl_alarm(0);
			pcntl_signal(SIGALRM, SIG_DFL);
		}
	}

	private function stall(array $locks, array $steps, int $timeout = 14, string $dsnOptions = ''): Process
	{
		$this->server = RedisServer::start(tcp: true);
		$job = new StallingJob('a', [$steps]);
		[$job->port, $job->dsnOptions] = [$this->server->port, $dsnOptions];
		[$job->locks, $job->timeout] = [$locks, $timeout];
		dispatch($job);
		$worker = $this->worker('--stop-when-empty');
		$this->assertHeard('begun', 'a');
		$this->assertHeard('stalled', 'a');
		return $worker;
	}
}
