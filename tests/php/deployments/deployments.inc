<?php
/*
 * The deployments of the table, with one method for each incident. It returns when the deployment works again.
 * No master is replaced unless the test asks for it, however busy the machine is.
 */
declare(strict_types=1);

require_once __DIR__ . '/../include/cluster.inc';
require_once __DIR__ . '/../include/sentinel.inc';

abstract class Deployment
{
	/** With host names only, and no more of them than a user must give. */
	public string $dsn;
	/** A hash tag for each master. Incidents hit the first one. */
	public array $tags = ['{b}'];

	/** The server that is killed or stopped. */
	abstract public function victim(): RedisServer;

	/** Ends the outage of the victim. */
	abstract public function recover(): void;

	abstract public function changeAddresses(): void;

	/** Lets a host name lead to this server; see names.c. Returns host and port for a DSN. */
	protected function point(string $host, RedisServer $server): string
	{
		$file = getenv('TEST_NAMES') . "/$host.test";
		file_put_contents("$file.new", (string) $server->port);
		rename("$file.new", $file);
		return "$host.test:$server->port";
	}

	protected function pointAll(array $servers): array
	{
		return array_map(fn (int $i) => $this->point("node$i", $servers[$i]), array_keys($servers));
	}
}

final class ServerDeployment extends Deployment
{
	private RedisServer $server;
	private RedisServer $replica;

	public function __construct()
	{
		$this->server = RedisServer::start(['repl-diskless-sync-delay' => '0'], tcp: true);
		$this->dsn = 'redis://' . $this->point('redis', $this->server);
	}

	public function victim(): RedisServer
	{
		return $this->server;
	}

	public function recover(): void
	{
		$this->server->wake();
	}

	/** As a managed service does it: the two swap roles, and the name follows. */
	public function failOver(): void
	{
		$this->replica = RedisServer::start(['replicaof' => ['127.0.0.1', (string) $this->server->port]], tcp: true);
		[$old, $new] = [$this->server->connect(), $this->replica->connect()];
		wait_until(fn () => is_replicated($new) && is_replicated($old), 'the replica has caught up');
		$old->must('FAILOVER');
		wait_until(fn () => $new->must('ROLE')[0] === 'master', 'the replica is the master');
		$this->point('redis', $this->replica);
	}

	public function changeAddresses(): void
	{
		$this->server->changePort();
		$this->point('redis', $this->server);
	}
}

final class SentinelDeployment extends Deployment
{
	private Watched $watched;

	public function __construct()
	{
		$this->watched = new Watched(downAfter: 600_000);
		[$first, $second, $third] = $this->pointAll($this->watched->sentinels);
		$this->dsn = "redis://$first?sentinel=" . Watched::NAME . "&seed=$second&seed=$third";
	}

	public function victim(): RedisServer
	{
		return $this->watched->servers[0];
	}

	/** The victim stays away. */
	public function recover(): void
	{
		$this->failOver();
	}

	public function failOver(): void
	{
		$this->watched->failOver();
		$this->watched->settle();
	}

	public function changeAddresses(): void
	{
		[$master, $first, $second] = $this->watched->servers;
		// Starting and ending processes is slow on a busy machine, so it is not part of the outage.
		[$old, $new] = [$this->watched->sentinels, Watched::startSentinels()];
		array_map(fn (RedisServer $sentinel) => $sentinel->kill(), $old);
		$master->changePort();
		foreach ([$first, $second] as $replica) {
			$replica->changePort();
			$replica->connect()->must('REPLICAOF', '127.0.0.1', $master->port);
		}
		$this->watched->monitor($master, $new);
		$this->pointAll($new);
	}
}

class ClusterDeployment extends Deployment
{
	public array $tags = ['{b}', '{c}', '{a}'];
	protected Cluster $cluster;

	public function __construct()
	{
		$this->cluster = new Cluster(1, [
			'cluster-node-timeout' => '4000',
			'cluster-replica-no-failover' => 'yes',
			'cluster-require-full-coverage' => 'no',
		]);
		$this->dsn = 'redis://' . $this->point('cluster', $this->victim());
	}

	public function victim(): RedisServer
	{
		return $this->cluster->nodes[0];
	}

	/** The victim stays away. Until now the DSN has led to it. */
	public function recover(): void
	{
		$this->point('cluster', $this->cluster->nodes[1]);
		$this->takeOver();
	}

	public function failOver(): void
	{
		$this->cluster->failOver($this->victim());
		$this->cluster->settle();
	}

	public function changeAddresses(): void
	{
		array_map(fn (RedisServer $node) => $node->changePort(), $this->cluster->nodes);
		$this->point('cluster', $this->victim());
		foreach ($this->cluster->nodes as $node) {
			$redis = $node->connect();
			foreach ($this->cluster->nodes as $other) {
				// Redis 6.2 tells the others its new port, but lists itself under the old one until it restarts.
				if ($other === $node && redis_is_before('7.0')) {
					continue;
				}
				$knows = fn () => str_contains($redis->must('CLUSTER', 'NODES'), ":$other->port@");
				wait_until($knows, 'all know the new ports', every: 0.03);
			}
		}
		$this->cluster->settle();
	}

	/** The slot stays open for longer than a call without a wait may take. */
	public function reshard(): void
	{
		$this->cluster->moveSlot($this->tags[0], before: fn () => sleep(3), after: fn () => sleep(3));
		$this->cluster->settle();
	}

	/** The replica does not wait for the last writes of its master. */
	protected function takeOver(): void
	{
		$this->cluster->nodes[3]->connect()->must('CLUSTER', 'FAILOVER', 'TAKEOVER');
		$this->cluster->waitReplaced($this->victim(), $this->tags[0]);
	}
}

/** A cluster with replicas=1. */
final class ReplicasDeployment extends ClusterDeployment
{
	public function __construct()
	{
		parent::__construct();
		$this->dsn .= '?replicas=1';
	}

	/** The new master grants nothing until the victim is its replica. */
	public function recover(): void
	{
		parent::recover();
		$this->cluster->heal();
	}

	public function failOver(): void
	{
		$this->takeOver();
	}
}

final class QuorumDeployment extends Deployment
{
	private array $nodes;

	public function __construct()
	{
		$this->nodes = array_map(fn () => RedisServer::start(tcp: true), range(1, 3));
		$this->dsn = 'redis://' . implode(',redis://', $this->pointAll($this->nodes));
		$sockets = array_map(fn (RedisServer $node) => $node->dsn(), $this->nodes);
		(new RedisLock\Client($sockets, prefix(), timeout: 10.0))->initializeQuorum();
	}

	public function victim(): RedisServer
	{
		return $this->nodes[0];
	}

	/** A node that was killed comes back quarantined. */
	public function recover(): void
	{
		$this->victim()->wake();
	}

	public function changeAddresses(): void
	{
		foreach ($this->nodes as $node) {
			$node->changePort();
			$this->pointAll($this->nodes);
		}
	}
}
