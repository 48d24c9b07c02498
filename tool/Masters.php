<?php
declare(strict_types=1);

namespace RedisLock\Tool;

/**
 * The servers that have the locks: the one of the DSN, the nodes of a quorum, the masters of a cluster, or the master that
 * the sentinels name. Masters change, so a cluster and sentinels are asked again every second.
 */
final class Masters
{
	private const ASK_AGAIN = 1_000_000_000;

	/** @var list<Node>|null null: not asked yet */
	private ?array $nodes = null;
	/** @var list<array{int, int, Node, list<Node>}> first slot, last slot, master, its replicas; empty: this is no cluster */
	private array $slots = [];
	/** @var array<string, Node> every server that was ever named, by address, because its connection stays open */
	private array $known = [];
	/** The node that answered last. It is asked first, because a dead one costs a timeout. */
	private ?Node $guide = null;
	private int $askAgain = PHP_INT_MAX;

	/** @param non-empty-list<Node> $given as the DSNs name them: several are a quorum */
	public function __construct(public readonly array $given)
	{
	}

	/** @return list<Node> @throws NoAnswer|RespError if nobody says which they are */
	public function nodes(): array
	{
		if ($this->nodes === null || hrtime(true) >= $this->askAgain) {
			try {
				$this->find();
			} catch (NoAnswer | RespError $problem) {
				// Those of a second ago are still the best guess.
				$this->nodes ?? throw $problem;
			}
		}
		return $this->nodes;
	}

	/**
	 * The same servers with another login.
	 *
	 * @param list<Node> $nodes of these masters
	 * @param non-empty-list<Node> $others as the DSNs with that login name them
	 * @return list<Node>
	 */
	public function as(array $nodes, array $others): array
	{
		$as = function (Node $node) use ($others): Node {
			$i = array_search($node, $this->given, true);
			return $i === false ? $others[0]->with($others[0]->dsn->at($node->dsn->host, $node->dsn->port)) : $others[$i];
		};
		return array_map($as, $nodes);
	}

	/** Call it when a master failed: the next look asks again who the masters are. */
	public function doubt(): void
	{
		$this->askAgain = $this->askAgain === PHP_INT_MAX ? PHP_INT_MAX : 0;
	}

	/** Known after nodes(). */
	public function isCluster(): bool
	{
		return $this->slots !== [];
	}

	public function hasSentinels(): bool
	{
		return isset($this->given[0]->dsn->options['sentinel']);
	}

	/** @param string $address one of those in named() */
	public function sentinel(string $address): Node
	{
		return $this->known[$address];
	}

	/** How many nodes must say the same of a lock before it counts. */
	public function majority(): int
	{
		return intdiv(count($this->given), 2) + 1;
	}

	/**
	 * Which nodes to ask about which of these keys. A cluster has each key on one master, a quorum on all nodes.
	 *
	 * @param list<string> $keys
	 * @return list<array{Node, list<int>}>
	 */
	public function share(array $keys): array
	{
		$nodes = $this->nodes();
		if (!$this->isCluster()) {
			return array_map(fn (Node $node): array => [$node, array_keys($keys)], $nodes);
		}
		$shares = [];
		foreach ($keys as $i => $key) {
			$node = $this->owner($key);
			if ($node !== null) {
				$shares[$node->address()][0] = $node;
				$shares[$node->address()][1][] = $i;
			}
		}
		return array_values($shares);
	}

	/** The master of a cluster that has this key. Null: its slot has none. */
	public function owner(string $key): ?Node
	{
		$slot = Keys::slot($key);
		foreach ($this->slots as [$first, $last, $master]) {
			if ($first <= $slot && $slot <= $last) {
				return $master;
			}
		}
		return null;
	}

	/**
	 * The answers to commands that name one key each. If a cluster has moved a key meanwhile, its new master is asked.
	 *
	 * @param list<list<string>> $commands
	 * @return list<mixed>
	 */
	public function ask(Node $node, array $commands): array
	{
		$answers = $node->pipeline($commands);
		foreach ($answers as $i => $answer) {
			for ($hops = 0; $hops < 5 && ($next = $this->redirected($node, $answer)) !== null; $hops++) {
				// ASKING is for a slot that is still moving, and harmless after that.
				$answer = $next->pipeline([['ASKING'], $commands[$i]])[1];
			}
			$answers[$i] = $answer;
		}
		return $answers;
	}

	/** The servers that may take the place of this master, as clients would reach them. @return list<Node> @throws NoAnswer|RespError */
	public function replicas(Node $master): array
	{
		foreach ($this->slots as [, , $owner, $replicas]) {
			if ($owner === $master) {
				return $replicas;
			}
		}
		$at = fn (array $replica): Node => $master->with($master->dsn->at($replica['ip'], (int) $replica['port']));
		return $this->isCluster() ? [] : array_map($at, $master->replicas());
	}

	/** What each sentinel answers: the address of the master, or why it does not. @return array<string, string|\Exception> */
	public function named(): array
	{
		$named = [];
		$name = $this->given[0]->dsn->options['sentinel'];
		foreach ($this->given[0]->dsn->sentinels() as $dsn) {
			$address = $dsn->address();
			try {
				$answer = $this->known($dsn)->must('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', $name);
				$named[$address] = is_array($answer) ? "$answer[0] $answer[1]" : new NoAnswer("$address knows no master \"$name\"");
			} catch (NoAnswer | RespError $problem) {
				$isData = $problem instanceof RespError && $problem->isUnknownCommand();
				$named[$address] = $isData ? new RespError("$address is no sentinel, but a data server") : $problem;
			}
		}
		return $named;
	}

	private function find(): void
	{
		$first = $this->given[0];
		if (count($this->given) > 1) {
			$this->refuseCluster();
			$this->nodes = $this->given;
		} elseif ($this->hasSentinels()) {
			$this->nodes = [$this->known($first->dsn->at(...$this->elected()))];
			$this->askAgain = hrtime(true) + self::ASK_AGAIN;
		} elseif (($this->slots = $this->askForSlots()) === []) {
			$this->nodes = [$first];
		} else {
			$masters = array_column($this->slots, 2);
			$this->nodes = array_values(array_combine(array_map(fn (Node $node): string => $node->address(), $masters), $masters));
			$this->askAgain = hrtime(true) + self::ASK_AGAIN;
		}
	}

	/** No lock of a cluster is on a majority of its nodes, so as a quorum it would seem to have none. */
	private function refuseCluster(): void
	{
		foreach ($this->given as $node) {
			try {
				$enabled = $node->info('cluster')['cluster_enabled'] ?? '0';
			} catch (NoAnswer | RespError) {
				continue;
			}
			$enabled === '0' || throw new NoAnswer(
				$node->address() . ' belongs to a cluster, and several DSNs mean a quorum: give one DSN, and the other nodes with &seed=host:port',
			);
			return;
		}
	}

	/** The master that most sentinels name. @return array{string, int} host and port */
	private function elected(): array
	{
		$named = $this->named();
		$votes = array_count_values(array_filter($named, is_string(...)));
		if ($votes === []) {
			$problems = array_map(fn (\Exception $problem): string => $problem->getMessage(), $named);
			throw new NoAnswer('no sentinel says where the master is: ' . implode('; ', $problems));
		}
		arsort($votes);
		[$host, $port] = explode(' ', array_key_first($votes));
		return [$host, (int) $port];
	}

	/** @return list<array{int, int, Node, list<Node>}> empty: this is no cluster, or nobody answers */
	private function askForSlots(): array
	{
		$seeds = array_map($this->known(...), $this->given[0]->dsn->seeds());
		foreach ([...($this->guide === null ? [] : [$this->guide]), ...$seeds, ...$this->nodes ?? []] as $node) {
			try {
				[$answer, $info] = $node->pipeline([['CLUSTER', 'SLOTS'], ['INFO', 'server']]);
			} catch (NoAnswer | RespError) {
				// The first look at a lock fails for the same reason, and says it.
				continue;
			}
			$this->guide = $node;
			if ($answer instanceof RespError && $answer->isAboutRights() && is_string($info) && str_contains($info, '_mode:cluster')) {
				// Without the table, one master would look like the whole cluster.
				throw $answer;
			}
			$range = function (array $range) use ($node): array {
				$servers = array_map(fn (array $server): Node => $this->server($node, $server), array_slice($range, 2));
				return [$range[0], $range[1], $servers[0], array_slice($servers, 1)];
			};
			return is_array($answer) ? array_map($range, $answer) : [];
		}
		return $this->slots;
	}

	/** @param list<mixed> $server host, port, id, and names and values of more */
	private function server(Node $guide, array $server): Node
	{
		if ($server[0] === '?') {
			// Host names are preferred there, and this one has none.
			$more = array_column(array_chunk($server[3] ?? [], 2), 1, 0);
			$server[0] = $more['ip'] ?? '';
		}
		return $this->at($guide, (string) $server[0], $server[1]);
	}

	private function redirected(Node $node, mixed $answer): ?Node
	{
		if (!$answer instanceof RespError || !preg_match('/^(?:MOVED|ASK) \d+ \??(.*):(\d+)$/', $answer->getMessage(), $found)) {
			return null;
		}
		$this->doubt();
		return $this->at($node, $found[1], (int) $found[2]);
	}

	/** @param string $host as a server names it: empty means its own */
	private function at(Node $node, string $host, int $port): Node
	{
		if ($port === 0) {
			// It listens on its socket file only.
			return $node;
		}
		$own = $node->dsn->scheme === 'unix' ? '127.0.0.1' : $node->dsn->host;
		return $this->known($this->given[0]->dsn->at($host === '' ? $own : $host, $port));
	}

	private function known(Dsn $dsn): Node
	{
		return $this->known[$dsn->address()] ??= $dsn === $this->given[0]->dsn ? $this->given[0] : $this->given[0]->with($dsn);
	}
}
