<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests;

use Cluster;
use PHPUnit\Framework\TestCase;
use RedisLock\ServerException;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisServer;
use Watched;

require_once __DIR__ . '/../../../tests/php/include/cluster.inc';
require_once __DIR__ . '/../../../tests/php/include/sentinel.inc';

/** Locks in a cluster and behind Sentinel, by the DSN that an application has for its cache. */
final class DeploymentTest extends TestCase
{
	private ?App $app = null;

	protected function tearDown(): void
	{
		$this->app?->stop();
	}

	public function testACluster(): void
	{
		$cluster = new Cluster();
		$dsn = 'redis:?' . $this->hosts($cluster->nodes) . '&redis_cluster=1';
		// By the bundle and by framework.lock, which do not have the same client.
		$this->app = new App(Redis::shared(), ['redislock' => ['dsn' => $dsn, 'prefix' => 'p:'], 'lock' => str_replace('redis:', 'redislock:', "$dsn&prefix=p:")]);
		$lock = $this->app->wired->fencing->createLock('a');
		$this->assertTrue($lock->acquire());
		$this->assertSame($lock->fence(), (int) $cluster->connect('p:a')->must('GET', '{p:a}:redislock:fence'));
		$this->assertFalse($this->app->wired->locks->createLock('a')->acquire());
		$cluster->moveSlot('p:a');
		$this->assertFalse($this->app->wired->locks->createLock('a')->acquire());
		$lock->release();
		$this->assertTrue($this->app->wired->locks->createLock('a')->acquire(true));
		foreach (['a}b', '{}', '}{a}', '{a}}', ...range('a', 'z')] as $name) {
			$this->assertTrue($this->app->wired->fencing->createLock("everywhere:$name")->acquire(), $name);
		}
	}

	public function testSentinel(): void
	{
		$watched = new Watched();
		$dsn = 'redis:?' . $this->hosts($watched->sentinels) . '&dbindex=5&redis_sentinel=' . Watched::NAME;
		// Both replicas have the lock before it counts, so each of them can be the next master.
		$this->app = new App(Redis::shared(), ['redislock' => ['dsn' => "$dsn&replicas=2"]]);
		$lock = $this->app->wired->fencing->createLock('a');
		$this->assertTrue($lock->acquire());
		$this->assertSame(['db5'], array_keys($watched->master()->connect()->info('keyspace')));
		$watched->failOver();
		// Until then the old master takes releases, too, and forgets them.
		$watched->settle();
		$other = $this->app->wired->fencing->createLock('a');
		$this->assertFalse($other->acquire());
		$lock->release();
		$this->assertTrue($other->acquireWithin(20.0));
		$this->assertGreaterThan($lock->fence(), $other->fence());
		$other->release();

		$this->expectException(ServerException::class);
		ClientFactory::create("$dsn&replicas=3")->lock('b')->acquire();
	}

	/** @param list<RedisServer> $servers */
	private function hosts(array $servers): string
	{
		return implode('&', array_map(static fn (RedisServer $server) => "host[127.0.0.1:$server->port]", $servers));
	}
}
