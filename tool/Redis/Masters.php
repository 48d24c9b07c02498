<?php
declare(strict_types=1);

namespace RedisLock\Tool\Redis;

use RedisLock\Client;
use RedisLock\Internal;

/**
 * The servers that have the locks: the one of the DSN, the nodes of a quorum, the masters of a cluster, or the master that
 * the sentinels name. Masters change, so a cluster and sentinels are asked again every second.
 */
final class Masters
{
	private const ASK_AGAIN = 1_000_000_000;

	/** @var list<Node>|null null: not asked yet */
	private ?array $nodes = null;
	/** @var array<string, list<string>> addresses, master => its replicas; empty: neither a cluster nor Sentinel */
	private array $discovered = [];
	/** @var array<string, Node> by address */
	private array $known = [];
	private int $askAgain = PHP_INT_MAX;
	/** @var non-empty-list<Node> as the DSNs name them: several are a quorum */
	public readonly array $given;

	public function __construct(private readonly Client $client)
	{
		$secrets = ['password' => null, 'sentinel_password' => null];
		$node = fn (array $dsn): Node => $this->known[$dsn['address']] = new Node($client, $secrets + $dsn, $dsn['address']);
		$this->given = array_map($node, Internal::servers($client));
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

	/** The same server with the login of the others. */
	public function as(Node $node, self $others): Node
	{
		$i = array_search($node, $this->given, true);
		return $i === false || $this->discovered !== [] ? $others->at($node->address()) : $others->given[$i];
	}

	/** Call it when a master failed: the next look asks again who the masters are. */
	public function doubt(): void
	{
		$this->askAgain = $this->askAgain === PHP_INT_MAX ? PHP_INT_MAX : 0;
	}

	/** Known after nodes(). */
	public function isCluster(): bool
	{
		return $this->discovered !== [] && !$this->hasSentinels();
	}

	public function hasSentinels(): bool
	{
		return isset($this->given[0]->dsn['sentinel']);
	}

	/** @param string $address one of those in named() */
	public function sentinel(string $address): Node
	{
		return new Node($this->client, $this->given[0]->dsn, $address, true);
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
			// Any node redirects a key whose master is unknown.
			$node = $this->owner($key) ?? $nodes[0];
			$shares[$node->address()][0] = $node;
			$shares[$node->address()][1][] = $i;
		}
		return array_values($shares);
	}

	/** The master of a cluster that has this key. Null: its slot has none. */
	public function owner(string $key): ?Node
	{
		$address = Internal::owner($this->client, $key);
		return $address === null ? null : $this->at($address);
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
			for ($hops = 0, $next = $node; $hops < 5 && $answer instanceof RespError; $hops++) {
				$address = Internal::redirect($this->client, $next->address(), $answer->getMessage());
				if ($address === null) {
					break;
				}
				$this->doubt();
				$next = $this->at($address);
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
		$address = fn (array $replica): string => (str_contains($replica['ip'], ':') ? "[$replica[ip]]" : $replica['ip']) . ":$replica[port]";
		$addresses = $this->isCluster() ? $this->discovered[$master->address()] ?? [] : array_map($address, $master->replicas());
		return array_map($this->at(...), $addresses);
	}

	/** What each sentinel answers: the address of the master, or why it does not. @return array<string, string|\Exception> */
	public function named(): array
	{
		$named = [];
		$name = $this->given[0]->dsn['sentinel'];
		foreach ($this->given[0]->dsn['seeds'] as $address) {
			try {
				$answer = $this->sentinel($address)->must('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', $name);
				$named[$address] = is_array($answer)
					? "$answer[0] $answer[1]"
					: new NoAnswer("the sentinel at $address does not monitor a master named \"$name\"");
			} catch (NoAnswer | RespError $problem) {
				$isData = $problem instanceof RespError && $problem->isUnknownCommand();
				$named[$address] = $isData
					? new RespError("$address is a Redis data server, not a sentinel")
					: $problem;
			}
		}
		return $named;
	}

	private function find(): void
	{
		// No lock of a cluster is on a majority of its nodes, so as a quorum it would seem to have none.
		if (count($this->given) > 1 && ($member = $this->clusterMember()) !== null) {
			throw new NoAnswer(
				"$member belongs to a cluster, but a list of DSNs is treated as a quorum. Use one DSN, and add the "
					. "other nodes with &seed=host:port",
			);
		}
		try {
			$this->discovered = Internal::masters($this->client);
		} catch (\RedisLock\FailureException $failure) {
			if ($this->hasSentinels()) {
				throw new NoAnswer($failure->getMessage());
			}
			// Without the slot table, one master would look like the whole cluster. Other failures show at the next command.
			$refusal = RespError::from($failure);
			if ($refusal?->word === 'NOPERM' && $this->clusterMember() !== null) {
				throw $refusal;
			}
		}
		$this->nodes = array_map($this->at(...), array_keys($this->discovered)) ?: $this->given;
		$this->askAgain = $this->discovered === [] ? PHP_INT_MAX : hrtime(true) + self::ASK_AGAIN;
	}

	/** The address of the first given server that answers, if it is in a cluster. */
	private function clusterMember(): ?string
	{
		foreach ($this->given as $node) {
			try {
				return ($node->info('cluster')['cluster_enabled'] ?? '0') === '0' ? null : $node->address();
			} catch (NoAnswer | RespError) {
				continue;
			}
		}
		return null;
	}

	private function at(string $address): Node
	{
		return $this->known[$address] ??= new Node($this->client, $this->given[0]->dsn, $address);
	}
}
