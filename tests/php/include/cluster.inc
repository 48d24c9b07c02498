<?php
/*
 * A cluster of a test's own: real servers that know each other. With replicas they are quick to notice a failure.
 *
 *     $cluster = new Cluster(replicas: 1);
 *     $lock = $cluster->client()->lock('job');
 *     $cluster->moveSlot(lock_key('job'));
 *
 * The tests look at the nodes over their unix sockets; only the clients under test use the TCP ports. A key stands for
 * its slot wherever a slot is meant.
 */
declare(strict_types=1);

require_once __DIR__ . '/shared.inc';

final class Cluster
{
	/** @var list<RedisServer> the first masters first, then their replicas in the same order */
	public readonly array $nodes;
	/** @var list<string> the id that each node has in the cluster */
	private readonly array $ids;

	/**
	 * @param int $replicas of each of the three masters
	 * @param array<string, string|list<string>> $options of every server, as in redis.conf
	 */
	public function __construct(int $replicas = 0, array $options = [])
	{
		$bearsPauses = $replicas === 0 && !isset($options['cluster-node-timeout']);
		$options += [
			'cluster-enabled' => 'yes', 'cluster-node-timeout' => '1000', 'repl-diskless-sync-delay' => '0',
			// Otherwise the replica of one master goes to another that has lost its own.
			'cluster-allow-replica-migration' => 'no',
		];
		$nodes = $ids = [];
		for ($i = 0; $i < 3 + 3 * $replicas; $i++) {
			$nodes[] = RedisServer::start($options, tcp: true);
			$ids[] = $nodes[$i]->connect()->must('CLUSTER', 'MYID');
		}
		[$this->nodes, $this->ids] = [$nodes, $ids];
		foreach ([[0, 5460], [5461, 10922], [10923, 16383]] as $i => [$first, $last]) {
			$nodes[$i]->connect()->must('CLUSTER', 'ADDSLOTS', ...range($first, $last));
			$nodes[$i]->connect()->must('CLUSTER', 'SET-CONFIG-EPOCH', $i + 1);
		}
		foreach ($nodes as $i => $node) {
			foreach (array_slice($nodes, $i + 1) as $other) {
				$node->connect()->must('CLUSTER', 'MEET', '127.0.0.1', $other->port, $other->busPort);
			}
		}
		for ($i = 3; $i < count($nodes); $i++) {
			$follow = fn () => $nodes[$i]->connect()->command('CLUSTER', 'REPLICATE', $ids[$i % 3]) === 'OK';
			wait_until($follow, "node $i knows its master");
		}
		$this->settle();
		// Nobody could take over, so a node that pauses for a second would take the cluster down.
		// Only now, because nodes with a short timeout meet sooner.
		if ($bearsPauses) {
			$this->setNodeTimeout(4000);
		}
	}

	/** After so much silence a node counts as failed. */
	public function setNodeTimeout(int $milliseconds): void
	{
		foreach ($this->awake() as $node) {
			$node->connect()->must('CONFIG', 'SET', 'cluster-node-timeout', $milliseconds);
		}
	}

	/** Of one node, which is all that a client needs. */
	public function dsn(int $node = 0, string $query = ''): string
	{
		return $this->nodes[$node]->tcpDsn(path: $query === '' ? '' : "/?$query");
	}

	/** The same, and all the others as seeds: for clients that begin when some nodes may be gone. */
	public function seededDsn(int $node = 0, string $query = ''): string
	{
		$seeds = array_map(fn (RedisServer $seed) => "seed=127.0.0.1:$seed->port", $this->nodes);
		return $this->dsn($node, implode('&', $seeds) . ($query === '' ? '' : "&$query"));
	}

	/** With the prefix of the test. */
	public function client(int $node = 0, string $query = '', ...$settings): RedisLock\Client
	{
		return new RedisLock\Client($this->dsn($node, $query), prefix(), ...$settings);
	}

	public function slot(string $key): int
	{
		return $this->anyone()->connect()->must('CLUSTER', 'KEYSLOT', $key);
	}

	/** The master that has the key, as the others see it. */
	public function owner(string $key): RedisServer
	{
		$slot = $this->slot($key);
		foreach ($this->wholeView() as $i => [, $ranges]) {
			foreach ($ranges as [$first, $last]) {
				if ($first <= $slot && $slot <= $last) {
					return $this->nodes[$i];
				}
			}
		}
		throw new RuntimeException("nobody has slot $slot");
	}

	/** A name of a lock that lives on this master now; another one for each number. */
	public function nameOn(RedisServer $master, int $number = 0): string
	{
		for ($i = 0; $number >= 0; $i++) {
			$number -= (int) ($this->owner(lock_key("job $i")) === $master);
		}
		return 'job ' . ($i - 1);
	}

	/** A connection to the master that has the key. */
	public function connect(string $key): RespConnection
	{
		return $this->owner($key)->connect();
	}

	/** @return list<RedisServer> those that have slots now */
	public function masters(): array
	{
		$masters = array_filter($this->wholeView(), fn (array $seen) => $seen[1] !== []);
		return array_values(array_intersect_key($this->nodes, $masters));
	}

	/** The one that is a master now, of the first, second or third node and its replicas. */
	public function masterOf(int $first): RedisServer
	{
		return array_values(array_filter($this->masters(), fn (RedisServer $node) => array_search($node, $this->nodes, true) % 3 === $first))[0];
	}

	/** @return list<RedisServer> */
	public function replicas(RedisServer $master): array
	{
		$is = fn (RedisServer $node) => ($node->connect()->info('replication')['master_port'] ?? null) === (string) $master->port;
		return array_values(array_filter($this->awake(), $is));
	}

	/**
	 * Moves the slot of a key as resharding tools do: key by key, while the slot is open on both sides.
	 *
	 * @param ?RedisServer $target by default the next master
	 * @param ?Closure(RedisServer, RedisServer): void $before gets source and target when the slot is open and no key has moved
	 * @param ?Closure(RedisServer, RedisServer): void $after when the slot is still open and all keys have moved
	 */
	public function moveSlot(string $key, ?RedisServer $target = null, ?Closure $before = null, ?Closure $after = null): void
	{
		[$slot, $source] = [$this->slot($key), $this->owner($key)];
		$target ??= $this->nextMaster($source);
		$target->connect()->must('CLUSTER', 'SETSLOT', $slot, 'IMPORTING', $this->id($source));
		$source->connect()->must('CLUSTER', 'SETSLOT', $slot, 'MIGRATING', $this->id($target));
		$before && $before($source, $target);
		while ($keys = $source->connect()->must('CLUSTER', 'GETKEYSINSLOT', $slot, 100)) {
			$source->connect()->must('MIGRATE', '127.0.0.1', $target->port, '', 0, 60000, 'KEYS', ...$keys);
		}
		$after && $after($source, $target);
		// The target first: otherwise nobody has the slot for a moment.
		$others = array_filter($this->masters(), fn (RedisServer $node) => $node !== $source && $node !== $target);
		foreach ([$target, $source, ...$others] as $node) {
			$node->connect()->must('CLUSTER', 'SETSLOT', $slot, 'NODE', $this->id($target));
		}
		if (redis_is_before('6.2')) {
			// The news spreads slowly there. If another move or a failover overtakes it, the nodes disagree.
			wait_until($this->agreeOnOwners(...), 'all nodes know of the move', every: 0.03);
		}
	}

	/** Can these servers move a slot in one step? Valkey since 9.0, Redis since 8.4. */
	public function canMoveAtomically(): bool
	{
		return preg_grep('/^(MIGRATESLOTS|MIGRATION)\b/', $this->nodes[0]->connect()->must('CLUSTER', 'HELP')) !== [];
	}

	/** As moveSlot(), but the servers themselves move all of it at once. */
	public function moveSlotAtomically(string $key, ?RedisServer $target = null): void
	{
		[$slot, $source] = [$this->slot($key), $this->owner($key)];
		$target ??= $this->nextMaster($source);
		$reply = $source->connect()->command('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', $slot, $slot, 'NODE', $this->id($target));
		$reply instanceof RespError && $target->connect()->must('CLUSTER', 'MIGRATION', 'IMPORT', $slot, $slot);
		// The source ends its task only when it hears of the new owner, and refuses another migration until then.
		$index = array_search($target, $this->nodes, true);
		$hasSlot = fn (array $range) => $range[0] <= $slot && $slot <= $range[1];
		foreach ($this->masters() as $node) {
			wait_until(fn () => array_filter($this->view($node)[$index][1], $hasSlot) !== [], "slot $slot has moved");
			$info = fn () => $node->connect()->must('CLUSTER', 'INFO');
			wait_until(fn () => !preg_match('/migration_active_tasks:[1-9]/', $info()), 'the migration has ended');
		}
	}

	/** A planned change of the master: the replica takes over when it has everything. Returns the new master. */
	public function failOver(RedisServer $master): RedisServer
	{
		// A replica that has not heard of a slot that has moved would take it back.
		$this->settle();
		$replica = $this->replicas($master)[0];
		$replica->connect()->must('CLUSTER', 'FAILOVER');
		wait_until(fn () => $replica->connect()->info('replication')['role'] === 'master', 'the replica is the master');
		// owner() asks any master, which could still name the old one.
		$index = array_search($replica, $this->nodes, true);
		foreach ($this->awake() as $node) {
			wait_until(fn () => $this->view($node)[$index][1] !== [], 'every node knows the new master');
		}
		if (redis_is_before('6.2.8') && !redis_is_before('6.2')) {
			// These versions leave the old master paused for ten seconds.
			$master->connect()->must('CLIENT', 'UNPAUSE');
		}
		return $replica;
	}

	/** Waits until another node has the key than this one, which was killed or stopped. Returns the new master. */
	public function waitReplaced(RedisServer $master, string $key): RedisServer
	{
		wait_until(fn () => $this->owner($key) !== $master, 'a replica has taken over', every: 0.01);
		$this->settle();
		return $this->owner($key);
	}

	/** Everybody who was killed or stopped is back. */
	public function heal(): void
	{
		array_map(fn (RedisServer $server) => $server->wake(), $this->nodes);
		$this->settle();
	}

	/** Waits until all that are awake agree, the cluster works, and every replica has what its master has. */
	public function settle(): void
	{
		wait_until(function (): bool {
			$awake = $this->awake();
			$views = array_map(fn (RedisServer $node) => array_intersect_key($this->view($node), $awake), $awake);
			foreach ($awake as $i => $node) {
				if ($views[$i] !== reset($views) || !str_contains($node->connect()->must('CLUSTER', 'INFO'), 'cluster_state:ok')) {
					return false;
				}
			}
			// Twice: a replica may connect to its master just after that one was asked.
			foreach ([...$awake, ...$awake] as $node) {
				if (!is_replicated($node->connect())) {
					return false;
				}
			}
			return !str_contains(json_encode($views), 'fail');
		}, 'the cluster has settled', every: 0.03);
	}

	/** A master's view, once every slot has an owner: it may hear of a demotion before it hears of the promotion. */
	private function wholeView(): array
	{
		return wait_until(function (): ?array {
			$view = $this->view($this->anyone());
			$sizes = array_map(fn (array $range) => $range[1] - $range[0] + 1, array_merge(...array_column($view, 1)));
			return array_sum($sizes) >= 16384 ? $view : null;
		}, 'every slot has an owner');
	}

	/** Whether all nodes know the same epoch and the same slots for each master. */
	private function agreeOnOwners(): bool
	{
		$views = [];
		foreach ($this->awake() as $node) {
			$lines = $node->connect()->must('CLUSTER', 'NODES');
			preg_match_all('/^(\w+) \S+ \S*master\S* - \d+ \d+ (\d+) /m', $lines, $found);
			$views[] = [array_combine($found[1], $found[2]), array_column($this->view($node), 1)];
		}
		return count(array_unique($views, SORT_REGULAR)) === 1;
	}

	/** A master, whichever: replicas hear later of a slot that has moved. */
	private function anyone(): RedisServer
	{
		foreach ($this->awake() as $node) {
			if ($node->connect()->must('ROLE')[0] === 'master') {
				return $node;
			}
		}
		throw new InTransition('the cluster has no master');
	}

	private function nextMaster(RedisServer $node): RedisServer
	{
		$masters = $this->masters();
		return $masters[(array_search($node, $masters, true) + 1) % count($masters)];
	}

	private function id(RedisServer $node): string
	{
		return $this->ids[array_search($node, $this->nodes, true)];
	}

	/** @return array<int, RedisServer> by their place in $nodes */
	private function awake(): array
	{
		return array_filter($this->nodes, fn (RedisServer $node) => $node->isAwake());
	}

	/**
	 * What a node knows of all. Not by CLUSTER SLOTS: that is how clients ask, and some tests count it.
	 *
	 * @return array<int, array{string, list<array{int, int}>}> node => its state, and its slots from first to last
	 */
	private function view(RedisServer $node): array
	{
		$view = [];
		foreach (explode("\n", trim($node->connect()->must('CLUSTER', 'NODES'))) as $line) {
			$fields = explode(' ', $line);
			$i = array_search($fields[0], $this->ids, true);
			if ($i === false) {
				continue;   // For a moment after they have met, a node has another id.
			}
			$ranges = preg_grep('/^\d/', array_slice($fields, 8));
			$view[$i] = [
				str_replace(['myself,', ',nofailover'], '', $fields[2]),
				array_map(fn (string $range) => [(int) $range, (int) (explode('-', $range)[1] ?? $range)], array_values($ranges)),
			];
		}
		ksort($view);
		return $view;
	}
}
