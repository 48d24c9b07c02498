<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use Cluster;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

require_once __DIR__ . '/../../../../../tests/php/include/cluster.inc';

final class WakeDeploymentTest extends WakeTestCase
{
	#[Group('with-the-extension')]
	public function testOnAQuorumWhoseLongestLeaseIsShorterThanTheDelay(): void
	{
		$nodes = [new Redis(), new Redis(), new Redis()];
		$app = $this->start(redis: implode(',', array_column($nodes, 'dsn')));
		$app->service(Client::class)->initializeQuorum();
		$this->assertWakes($app);
		array_walk($nodes, static fn (Redis $node) => $node->kill());
	}

	#[Group('with-the-extension')]
	public function testOnACluster(): void
	{
		$cluster = new Cluster();
		$this->assertWakes($this->start(redis: "redis:?host[127.0.0.1:{$cluster->nodes[0]->port}]&redis_cluster=1"));
	}

	public function testInMemory(): void
	{
		$this->assertWakes($this->start(redis: 'in-memory'));
	}

	private function assertWakes(Kernel $app): void
	{
		$this->snooze($app, ['A', 'B']);
		$app->send('holder');
		$app->consume();
		$this->assertEqualsCanonicalizing(['holder', 'A', 'B'], $app->probe->handled);

		// The lock "a" has just refused messages, so the list keeps it for a while before it is requeued.
		$app->probe->handled = [];
		$rival = $this->hold('b');
		$app->service('messenger.default_bus')->dispatch(new ListTask('list'), [new TransportNamesStamp('php')]);
		$app->consume();
		$this->assertSame([[], false], [$app->probe->handled, $app->service(Client::class)->inspect('a')['held']]);
		$rival->release();
		$app->send('holder', 'php', new LockStamp('b'));
		$app->consume();
		$this->assertSame(['holder', 'list'], $app->probe->handled);
	}
}
