<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Console;

use Illuminate\Queue\Events\JobReleasedAfterException;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Schema;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;

/** What the commands say about a lock's owner token, and about the jobs that wait for it. */
final class InspectTest extends ContendedQueueTestCase
{
	private const HEADING = 'Parked jobs on the redis and database queues';

	private const LISTED = self::HEADING . ', which wait without a process:';

	#[TestWith(['redis', 'phpredis'])]
	#[TestWith(['redis', 'predis'])]
	#[TestWith(['database', 'phpredis'])]
	public function testEachCommandCountsTheSnoozedJobs(string $queue, string $client): void
	{
		$this->queue = $queue;
		$this->useClient($client);
		config(['queue.connections.twin' => config("queue.connections.$queue")]);
		$locks = array_map(fn (string $name) => tap(Cache::client()->lock($name, 600))->acquire(), ['a', 'b', 'c']);
		foreach ([['a', $this->id], ['a', $this->id], ['a', "$this->id-other"], ['b', $this->id]] as [$lock, $name]) {
			dispatch(self::job('1', lock: $lock)->onQueue($name));
			$this->runJobs(queue: $name);
		}
		dispatch(self::job('not parked')->delay(600));

		$this->assertStringContainsString("\nparked jobs: 3\n", $this->inspect('a'));
		$this->assertSame([3, 1, 0], array_map($this->snoozed(...), ['a', 'b', 'c']));
		$this->assertStringEndsWith(self::LISTED . "\n     3  a\n     1  b\n", $this->tool('ls'));
		$this->assertStringEndsWith(self::LISTED . "\n     3  a\n     1  b\n", $this->tool('ls', '--waiting'));
		$this->assertStringEndsWith(self::LISTED . "\n     1  b\n", $this->tool('inspect', 'b'));
		$this->assertStringEndsWith(self::HEADING . ": only for other locks\n", $this->tool('ls', 'c*'));
		$this->assertJson($this->tool('inspect', 'a', '--json'));
		$this->assertSame('', $this->tool('inspect', 'a', '--test'));
		$this->assertStringNotContainsString('Parked', $this->tool('inspect', 'a', '--prefix=other:'));
		$this->assertTrue($locks[0]->isHeld());
	}

	#[DataProvider('queues')]
	public function testAJobThatHasHadTheLockIsNotCounted(string $queue): void
	{
		$this->queue = $queue;
		$this->refreshApplication();
		($lock = Cache::client()->lock('a', 600))->acquire();
		$job = self::job('1', [[['throw']]]);
		[$job->tries, $job->backoff] = [2, 600];
		dispatch($job);
		$this->runJobs();
		$this->assertSame(1, $this->snoozed('a'));
		$lock->release();
		$this->travel(601)->seconds();
		// Another holder comes at once, so nobody tidies the list of snoozed jobs.
		$this->app['events']->listen(JobReleasedAfterException::class, fn () => $lock->acquire());
		$this->runJobs();
		$this->assertSame([1, true, 0], [$this->jobsInQueue(), $lock->isHeld(), $this->snoozed('a')]);
	}

	public function testAQueueThatCannotBeReadIsNamed(): void
	{
		Schema::drop('jobs');
		$this->assertStringNotContainsString('not counted', $this->inspect('a'));
		config(['queue.connections.gone' => ['connection' => 'dead'] + config('queue.connections.redis')]);
		$this->assertStringContainsString('The queue "gone" was not counted: ', $this->inspect('a'));
		$this->assertCount(1, json_decode($this->inspect('a', '--json'))->uncounted);
	}

	public function testTheOwnerTokenIsOnlyShownOnRequest(): void
	{
		($lock = Cache::client()->lock('a', 600))->acquire();
		($permit = Cache::client()->semaphore('b', 2, 600))->acquire();
		foreach ([['a', $lock, []], ['a', $lock, ['--json']], ['b', $permit, ['--json']]] as [$name, $held, $options]) {
			$this->assertStringNotContainsString($held->token(), $this->inspect($name, ...$options));
			$this->assertStringContainsString($held->token(), $this->inspect($name, '--token', ...$options));
		}
	}

	public function testACommandThatFindsNoLockNamesThePrefixThatItHasLookedUnder(): void
	{
		$this->store()->setPrefix("$this->id:<info>");
		$this->assertStringStartsWith("free\nlooked under the prefix \"app:$this->id:<info>\"", $this->inspect('a'));
		$this->assertSame(1, Artisan::call('redislock:release', ['name' => 'a', 'token' => 'other']));
		$this->assertStringContainsString("looked under the prefix \"app:$this->id:<info>\"", Artisan::output());
	}

	private function snoozed(string $name): int
	{
		return json_decode($this->inspect($name, '--json'))->parked;
	}

	private function inspect(string $name, string ...$options): string
	{
		$this->assertSame(0, Artisan::call('redislock:inspect', ['name' => $name] + array_fill_keys($options, true)));
		return Artisan::output();
	}

	private function tool(string ...$words): string
	{
		$process = $this->artisanProcess('redislock', ...$words);
		$this->assertSame(0, $process->wait(), $process->output());
		return $process->output();
	}
}
