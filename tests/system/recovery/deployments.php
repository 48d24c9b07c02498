<?php

// The deployments. Workers log in as the user "app", and the test as the default user.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Closure;
use Cluster;
use RedisLock\Client;
use RedisServer;
use RespConnection;
use Watched;

abstract class Deployment
{
	public const PREFIX = 'recovery:';
	public const LOGIN = 'app:secret';
	protected const OPTIONS = ['user' => ['app', 'on', '>secret', '~*', '+@all'], 'repl-diskless-sync-delay' => '0'];

	/** What each lock name begins with. */
	public string $tag = '';
	/** @var list<RedisServer> those that hold data */
	public array $servers;

	abstract public function dsn(string $login = ''): string;

	/** The server that a fault of a single server hits. */
	abstract public function master(): RedisServer;

	/** Waits until the servers agree again. */
	public function settle(): void
	{
	}

	/** @return list<RespConnection> */
	public function connect(): array
	{
		return array_map(fn (RedisServer $server) => $server->connect(), $this->servers);
	}

	/** Adds up the numbers that follow a pattern in the INFO of all servers. */
	public static function total(array $connections, string $pattern): int
	{
		$info = implode(array_map(fn (RespConnection $redis) => $redis->must('INFO', 'all'), $connections));
		preg_match_all("/^{$pattern}[:=](\d+)/m", $info, $found);
		return (int) array_sum($found[1]);
	}
}

/** One server behind an address that always leads to the master, as a managed service has it. */
final class OneServer extends Deployment
{
	private readonly string $address;

	public function __construct()
	{
		$this->servers = [RedisServer::start(self::OPTIONS, tcp: true)];
		$this->address = getenv('TEST_WORK') . '/master-' . getmypid();
		symlink($this->master()->socket, $this->address);
	}

	public function dsn(string $login = ''): string
	{
		return 'unix://' . ($login === '' ? '' : "$login@") . $this->address;
	}

	public function master(): RedisServer
	{
		return $this->servers[0];
	}

	/** The old master becomes a replica, and keeps its connections. */
	public function failOver(): void
	{
		$old = $this->master();
		$new = RedisServer::start(self::OPTIONS + ['replicaof' => ['127.0.0.1', (string) $old->port]], tcp: true);
		wait_until(fn () => is_replicated($new->connect()), 'the replica has caught up');
		$new->connect()->must('REPLICAOF', 'NO', 'ONE');
		$old->connect()->must('REPLICAOF', '127.0.0.1', $new->port);
		symlink($new->socket, "$this->address.new");
		rename("$this->address.new", $this->address);
		$this->servers = [$new, $old];
	}
}

final class BehindSentinel extends Deployment
{
	private readonly Watched $watched;

	public function __construct(private readonly string $query = '')
	{
		$this->watched = new Watched(self::OPTIONS, downAfter: 600_000);
		$this->servers = $this->watched->servers;
	}

	public function dsn(string $login = ''): string
	{
		return $this->watched->dsn($login, $this->query);
	}

	public function master(): RedisServer
	{
		return $this->watched->master();
	}

	public function settle(): void
	{
		$this->watched->settle();
	}

	public function failOver(): void
	{
		$this->watched->failOver();
	}
}

final class InCluster extends Deployment
{
	public string $tag = '{b}';
	private readonly Cluster $cluster;

	public function __construct()
	{
		$options = ['cluster-node-timeout' => '4000', 'cluster-replica-no-failover' => 'yes'];
		$this->cluster = new Cluster(1, self::OPTIONS + $options);
		$this->servers = $this->cluster->nodes;
	}

	public function dsn(string $login = ''): string
	{
		return $this->servers[0]->tcpDsn($login);
	}

	public function master(): RedisServer
	{
		return $this->cluster->owner($this->tag);
	}

	public function settle(): void
	{
		$this->cluster->settle();
	}

	public function failOver(): void
	{
		$this->cluster->failOver($this->master());
	}

	public function moveSlot(Closure $whileOpen): void
	{
		$this->cluster->moveSlot($this->tag, before: fn () => $whileOpen());
	}
}

final class Quorum extends Deployment
{
	public function __construct()
	{
		$this->servers = array_map(fn () => RedisServer::start(self::OPTIONS, tcp: true), range(1, 3));
		(new Client($this->dsn(), self::PREFIX, timeout: 30.0, persistent: false))->initializeQuorum();
	}

	public function dsn(string $login = ''): string
	{
		return implode(',', array_map(fn (RedisServer $server) => $server->tcpDsn($login), $this->servers));
	}

	public function master(): RedisServer
	{
		return $this->servers[0];
	}
}
