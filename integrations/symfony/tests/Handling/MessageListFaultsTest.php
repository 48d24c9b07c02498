<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\App\Message\ListJob;
use RedisLock\Symfony\Tests\Fence\App\KeptList;
use RedisLock\Symfony\Tests\Fence\App\ListWork;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Redis;
use RuntimeException;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** A message with a list of locks, while Redis fails or a lock is lost. */
#[Group('with-the-extension')]
final class MessageListFaultsTest extends FenceTestCase
{
	#[TestWith([false], 'the release')]
	#[TestWith([true], 'the renewal for a retry')]
	public function testItWaitsForAHangingRedisOnlyOnce(bool $keeps): void
	{
		$redis = new Redis();
		$app = $this->shop('sqlite', ['redislock' => [
			'dsn' => $redis->dsn,
			'timeout' => 1.5,
			'messenger' => ['wake' => false, 'min_delay' => 30],
		]]);
		$pause = static function () use ($redis, $keeps): void {
			$redis->command('CLIENT', 'PAUSE', '600000', 'ALL');
			if ($keeps) {
				throw new RuntimeException();
			}
		};
		$message = $keeps ? new KeptList($pause) : new ListWork($pause);
		$app->queue($message);
		try {
			$this->assertSame($keeps ? ['RuntimeException', 'handled'] : ['handled'], $app->consume());
		} finally {
			$redis->kill();
		}
		$isAboutLock = static fn (array $line): bool => str_contains($line['message'], ' could not be re');
		$lines = array_filter($app->service('logger')->lines, $isAboutLock);
		$failures = array_column(array_column($lines, 'context'), 'exception');
		$this->assertCount(1, array_unique(array_map(spl_object_id(...), $failures)));
		if ($keeps) {
			$skipped = $app->service('logger')->first('was not renewed for the retry');
			$this->assertSame([1, 'a'], [count($lines), $skipped['context']['lock'] ?? null]);
		}
	}

	#[TestWith(['job:a'])]
	#[TestWith(['job:y'])]
	public function testTheLossOfAnyLockInterruptsTheHandler(string $lost): void
	{
		Redis::shared()->command('FLUSHALL');
		$app = new App(Redis::shared(), ['redislock' => ['messenger' => ['grace' => 0.1]]]);
		try {
			$app->dispatch(new ListJob('a', 'A', "spin {$app->pipe()}.go"), [new TransportNamesStamp('async')]);
			$worker = $app->worker();
			$app->wait('A', 'begin');
			$client = $app->wired->client;
			$client->forceRelease($lost);
			$rival = $client->lock($lost, 600);
			$this->assertNotNull($rival->acquire());
			$this->assertSame([0, ['begin'], 1], [$worker->wait(), $app->record('A'), $app->queued()]);
			$isHeld = static fn (string $name): bool => $client->inspect($name)['held'];
			$this->assertSame([$lost], array_values(array_filter(['job:a', 'job:x', 'job:y'], $isHeld)));
			$this->assertStringContainsString($lost, json_encode($app->log('Error thrown while handling message')));
		} finally {
			$app->stop();
		}
	}
}
