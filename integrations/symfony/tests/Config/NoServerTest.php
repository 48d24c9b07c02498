<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

use PHPUnit\Framework\TestCase;
use RedisLock\RedisLockError;
use RedisLock\Symfony\Tests\App\Message\DirectJob;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** A machine has lost its DSN, and php.ini names no server. */
final class NoServerTest extends TestCase
{
	private App $app;

	protected function setUp(): void
	{
		putenv('TEST_DSN=');
		$this->app = new App(Redis::shared(), ['redislock' => ['dsn' => '%env(TEST_DSN)%']]);
	}

	protected function tearDown(): void
	{
		$this->app->stop();
		putenv('TEST_DSN');
	}

	public function testTheApplicationIsBuiltAndOnlyALockIsRefused(): void
	{
		$this->assertStringContainsString('[OK]', $this->app->console('lint:container'));
		$this->assertStringContainsString('[OK]', $this->app->console('cache:warmup'));
		$lock = $this->app->wired->locks->createLock('a');
		// Not a LockAcquiringException, which a program may catch to go on without its lock.
		$this->expectException(RedisLockError::class);
		$lock->acquire();
	}

	public function testAMessageStaysInItsQueue(): void
	{
		$this->app->dispatch(new DirectJob('a', 'A'), [new TransportNamesStamp('async')]);
		$worker = $this->app->worker();
		$this->assertNotSame(0, $worker->wait());
		$this->assertStringContainsString('REDISLOCK_DSN=redis:', $worker->output());
		$this->assertSame([1, []], [$this->app->queued(), $this->app->record('A')]);

		putenv('TEST_DSN=' . Redis::shared()->dsn);
		$this->app->console('messenger:consume', 'async', '--limit=1');
		$this->assertSame(['begin', 'end'], $this->app->record('A'));
	}
}
