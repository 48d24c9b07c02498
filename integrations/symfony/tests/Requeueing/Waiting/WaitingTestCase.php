<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Waiting;

use Closure;
use Fiber;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Mutex;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Tests\Support\Redis;

/** Several workers in one process. Each is a fiber that pauses when it has to wait for its lock. */
abstract class WaitingTestCase extends TestCase
{
	/** @var list<Kernel> */
	private static array $servers = [];

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	protected static function server(int $number): Kernel
	{
		return self::$servers[$number] ??= new Kernel(
			['redislock' => [], 'framework' => ['messenger' => ['transports' => ['sync' => 'sync://']]]],
			[Client::class],
			static fn ($container) => $container->register('logger', PausingLog::class),
		);
	}

	/** Runs the work until it ends or waits. */
	protected static function start(Closure $work): Fiber
	{
		($fiber = new Fiber($work))->start();
		return $fiber;
	}

	protected function hold(string|false $label = 'a request'): Mutex
	{
		$lock = self::server(0)->get(Client::class)->lock('report', 600.0, label: $label);
		$this->assertNotNull($lock->acquire());
		return $lock;
	}
}
