<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use PHPUnit\Framework\TestCase;
use RedisLock\LostException;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\Support\BareMiddleware;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Log;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Component\DependencyInjection\Container;
use Symfony\Component\Lock\Exception\LockStorageException;
use Symfony\Component\Lock\Key;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;

/** The exception and the log say what Redis answered to the renewals of a lock that was lost. */
final class RenewalFailureTest extends TestCase
{
	private const CAUSE = '/last renewal failed .*NOPERM/';

	public function testAHandlerThatSwallowsTheLoss(): void
	{
		[$redis, $log] = [new Redis(), new Log()];
		$handler = static function (stdClass $message, MessageLock $lock) use ($redis): void {
			$redis->command('ACL', 'SETUSER', 'default', '-evalsha', '-eval');
			try {
				Eventually::true('a checkpoint throws', static fn () => $lock->checkpoint());
			} catch (LostException) {
				Eventually::true('the lease ends', static fn () => $redis->command('EXISTS', 'test:job') === '0');
			}
			$redis->command('ACL', 'SETUSER', 'default', '+evalsha', '+eval');
		};
		[$client, $needs] = [$redis->client(), new Requirements(2, 20, 60)];
		$bus = new MessageBus([
			BareMiddleware::create($client, $needs, new Container(), logger: $log),
			new HandleMessageMiddleware(new HandlersLocator(['*' => [$handler]])),
		]);
		try {
			$bus->dispatch(new stdClass(), [new LockStamp('job')]);
			$this->fail('it counts as handled');
		} catch (LostException $loss) {
			$this->assertMatchesRegularExpression(self::CAUSE, $loss->getMessage());
		}
		$line = $log->first('was lost before the handler was done');
		$this->assertStringEndsWith('{reason}', $line['message']);
		$this->assertMatchesRegularExpression(self::CAUSE, $line['context']['reason']);
	}

	public function testALockOfTheStore(): void
	{
		[$redis, $log, $key] = [new Redis(), new Log(), new Key('job')];
		$store = new LockStore($redis->client(), 1.0);
		$store->setLogger($log);
		$store->save($key);
		$redis->command('ACL', 'SETUSER', 'default', '-evalsha', '-eval');
		try {
			$store->putOffExpiration($key, 60.0);
		} catch (LockStorageException) {
			Eventually::true('the lease ends', static fn () => $redis->command('EXISTS', 'test:job') === '0');
		}
		$redis->command('ACL', 'SETUSER', 'default', '+evalsha', '+eval');
		$store->delete($key);
		$this->assertMatchesRegularExpression(self::CAUSE, $log->first('was lost')['context']['reason'] ?? '');
	}
}
