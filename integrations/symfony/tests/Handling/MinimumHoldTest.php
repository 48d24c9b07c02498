<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\App\Message\DirectJob;
use RedisLock\Symfony\Tests\App\Message\PlainJob;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Redis;

final class MinimumHoldTest extends TestCase
{
	private ?App $app = null;

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	protected function tearDown(): void
	{
		$this->app?->stop();
	}

	public function testThreeStartsOneRun(): void
	{
		$app = $this->app = new App(Redis::shared(), ['redislock' => ['timeout' => 10]]);
		$worker = $app->worker();
		$stamp = new LockStamp('a', minHold: 3600.0, dropIfHeld: true);
		foreach (['failed' => 'reject', 'first' => 'ok', 'second' => 'ok', 'third' => 'ok'] as $label => $behaviour) {
			$app->dispatch(new PlainJob('a', $label, $behaviour), [$stamp]);
			$app->waitForEmptyQueue();
		}
		$this->assertSame(['failed', 'first'], array_column($app->rows("WHERE what = 'begin'"), 'label'));
		$app->dispatch(new PlainJob('a', 'kept'), [new LockStamp('a')]);
		$app->waitForLog('was requeued');
		foreach (['dropped', 'was requeued'] as $line) {
			$this->assertMatchesRegularExpression(
				"/PlainJob \d+ \(pid $worker->pid on \S+, since \S+, finished: minimum hold\)/",
				$app->log($line)[0]['message'],
			);
		}
		$app->wired->client->forceRelease('a');
		$app->wait('kept', 'end');
	}

	#[TestWith([-1.0])]
	#[TestWith([INF])]
	public function testAnInvalidTimeIsRefusedAtDispatch($seconds): void
	{
		$this->app = new App(Redis::shared(), ['redislock' => ['timeout' => 10]]);
		$this->expectExceptionMessage('The minHold option of the lock "a" is');
		$this->app->dispatch(new PlainJob('a', 'A'), [new LockStamp('a', minHold: $seconds)]);
	}

	public function testAStampThatVersionOneQueued(): void
	{
		$stamp = unserialize('O:37:"RedisLock\Symfony\Messenger\LockStamp":5:{s:4:"name";s:1:"a";s:3:"ttl";N;'
			. 's:4:"wait";N;s:12:"keepForRetry";b:0;s:8:"renewFor";N;}');
		$this->assertEquals(new LockStamp('a'), $stamp);
		$app = $this->app = new App(Redis::shared(), ['redislock' => ['timeout' => 10]]);
		$app->dispatch(new DirectJob('a', 'A'), [$stamp]);
		$app->dispatch(new DirectJob('a', 'A'), [$stamp]);
		$this->assertSame(['begin', 'end', 'begin', 'end'], $app->record('A'));
	}
}
