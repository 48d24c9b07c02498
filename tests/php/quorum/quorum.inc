<?php
/*
 * A quorum of a test's own: several real servers, and a look at each of them that sees what the extension does.
 */
declare(strict_types=1);

require_once __DIR__ . '/../include/process.inc';

/** What one node says of itself when it sits out. */
const SITS_OUT = 'this node is new or may have lost data, so it sits out for';

final class Quorum
{
	/** @var list<RedisServer> */
	public array $nodes = [];
	/** @var array<int, RespConnection> */
	private array $looks = [];
	/** @var array<int, int> how often we have asked for INFO since forgetCalls(), which the server counts too */
	private array $asked = [];

	private function __construct(private readonly bool $tcp, public readonly string $prefix)
	{
	}

	/**
	 * @param bool $tcp the clients use TCP and not unix sockets
	 * @param bool $ready the nodes are in service; false: they are as new
	 * @param array<string, string|list<string>> $options of every server
	 */
	public static function start(int $count = 5, bool $tcp = false, bool $ready = true, array $options = []): self
	{
		$quorum = new self($tcp, prefix());
		for ($i = 0; $i < $count; $i++) {
			$quorum->nodes[] = RedisServer::start($options, $tcp);
		}
		if ($ready) {
			$quorum->client()->initializeQuorum();
			$quorum->warmUp();
		}
		return $quorum;
	}

	/** @return list<string> */
	public function dsns(string $credentials = ''): array
	{
		return array_map(fn (RedisServer $node) => $this->tcp ? $node->tcpDsn($credentials) : $node->dsn($credentials), $this->nodes);
	}

	public function client(...$settings): RedisLock\Client
	{
		return new RedisLock\Client($this->dsns(), $this->prefix, ...$settings);
	}

	/** How a node is called in QuorumException::$errors and in inspect()['nodes']. */
	public function address(int $i): string
	{
		return $this->tcp ? "127.0.0.1:{$this->nodes[$i]->port}" : $this->nodes[$i]->socket;
	}

	/** The numbers of the nodes. @return list<int> */
	public function all(): array
	{
		return array_keys($this->nodes);
	}

	/**
	 * A connection to a node that has run what was sent to it before: calls return without the slowest nodes. A server
	 * reads all ready connections in one pass, in any order, so only the command after the PING is sure to come last.
	 */
	public function look(int $i): RespConnection
	{
		$this->looks[$i] ??= $this->nodes[$i]->connect();
		$this->looks[$i]->must('PING');
		return $this->looks[$i];
	}

	public function stop(int ...$which): void
	{
		foreach ($which as $i) {
			$this->nodes[$i]->signal('STOP');
		}
	}

	public function cont(int ...$which): void
	{
		foreach ($which as $i) {
			$this->nodes[$i]->signal('CONT');
		}
	}

	public function kill(int ...$which): void
	{
		foreach ($which as $i) {
			$this->nodes[$i]->kill();
			unset($this->looks[$i]);
		}
	}

	/** Starts nodes again on their addresses. */
	public function boot(int ...$which): void
	{
		foreach ($which as $i) {
			$this->nodes[$i]->boot();
		}
	}

	/** What each node holds of a lock: token, or null. @param list<int>|null $which @return array<int, ?string> */
	public function tokens(string $name, ?array $which = null): array
	{
		return $this->each($which, fn (RespConnection $node) => $node->must('GET', $this->prefix . $name));
	}

	/** The fence that each node stores. @return array<int, ?string> */
	public function fences(string $name, ?array $which = null): array
	{
		return $this->each($which, fn (RespConnection $node) => $node->must('GET', side_key($this->prefix . $name, 'fence')));
	}

	/** How long the lock lives on each node, in ms; -2: it is not there. @return array<int, int> */
	public function leases(string $name, ?array $which = null): array
	{
		return $this->each($which, fn (RespConnection $node) => $node->must('PTTL', $this->prefix . $name));
	}

	/** How many of the nodes hold it. @param string|null $token of this one; null: of anybody */
	public function held(string $name, ?array $which = null, ?string $token = null): int
	{
		return count(array_filter($this->tokens($name, $which), fn (?string $holder) => $token === null ? $holder !== null : $holder === $token));
	}

	/** Acquires again and again until every node holds the lock; gives it back each time. */
	public function waitUsed(RedisLock\Client $client, string $what, string $name = 'used again'): void
	{
		wait_until(function () use ($client, $name): bool {
			$lock = $client->lock($name, 20.0);
			$fence = $lock->acquire();
			// Those that are not waited for need a moment.
			for ($end = hrtime(true) + 1e8; $fence && $this->held($name) < count($this->nodes) && hrtime(true) < $end;) {
				usleep(1000);
			}
			$held = $fence ? $this->held($name) : 0;
			$lock->release();
			return $held === count($this->nodes);
		}, $what);
	}

	/** What nobody waits for gets there a moment later. */
	public function waitHeld(int $count, string $name, ?array $which = null, ?string $token = null): void
	{
		// Shorter than the leases of the tests, or an expiry would pass for a release.
		wait_until(fn () => $this->held($name, $which, $token) === $count, "$count nodes hold $name", $count === 0 ? 15.0 : 30.0);
	}

	/** Until the nodes have run what was sent to them before. */
	public function settle(?array $which = null): void
	{
		$this->each($which, fn (RespConnection $node) => $node->must('PING'));
	}

	/** @param list<int>|null $which @return array<int, mixed> by node, what $look returned */
	public function each(?array $which, callable $look): array
	{
		$seen = [];
		foreach ($which ?? $this->all() as $i) {
			$seen[$i] = $look($this->look($i));
		}
		return $seen;
	}

	public function forgetCalls(?array $which = null): void
	{
		$this->each($which, fn (RespConnection $node) => $node->must('CONFIG', 'RESETSTAT'));
		$this->asked = [];
	}

	/** How often each of these commands was called on each node. @return array<int, array<string, int>> */
	public function calls(array $commands = ['eval', 'evalsha', 'info'], ?array $which = null): array
	{
		$seen = [];
		foreach ($which ?? $this->all() as $i) {
			$stats = $this->look($i)->info('commandstats');
			$calls = [];
			foreach ($commands as $command) {
				preg_match('/calls=(\d+)/', $stats["cmdstat_$command"] ?? 'calls=0', $match);
				$calls[$command] = (int) $match[1] - ($command === 'info' ? $this->asked[$i] ?? 0 : 0);
			}
			$this->asked[$i] = ($this->asked[$i] ?? 0) + 1;
			$seen[$i] = array_filter($calls);
		}
		return $seen;
	}

	/** How many connections each node has accepted so far. @return array<int, int> */
	public function accepted(?array $which = null): array
	{
		$seen = [];
		foreach ($which ?? $this->all() as $i) {
			$seen[$i] = (int) $this->look($i)->info('stats')['total_connections_received'];
			$this->asked[$i] = ($this->asked[$i] ?? 0) + 1;
		}
		return $seen;
	}

	/** Where a node remembers whether it is in service: its run_id, and until when it sits out. */
	public function nodeKey(): string
	{
		return '{' . $this->prefix . '}:redislock:node';
	}

	/** Ends the time that a node sits out, so that a test need not wait for it. */
	public function endSitOut(int $i): void
	{
		$this->look($i)->must('SET', $this->nodeKey(), $this->look($i)->info('server')['run_id'] . ' 1');
	}

	/** Until each node knows the scripts, has a connection of this process, and holds what is acquired. */
	public function warmUp(?RedisLock\Client $client = null): void
	{
		$client ??= $this->client();
		$this->waitUsed($client, 'the quorum works', 'warm up');
		$lock = $client->lock('warm up', 10.0);
		$lock->acquire(5.0) > 0 && $lock->renew() && $client->inspect('warm up')['held'] && $lock->release() || throw new RuntimeException('the quorum does not work');
		$this->waitHeld(0, 'warm up');
	}
}

/** How long $call took, in seconds. */
function seconds(callable $call): float
{
	$begin = hrtime(true);
	$call();
	return (hrtime(true) - $begin) / 1e9;
}

/**
 * $call must throw a QuorumException that names exactly these nodes, each with a FailureException.
 *
 * @param list<string> $addresses
 * @param list<class-string>|null $classes which ones may be there
 */
function quorum_error(array $addresses, callable $call, string $what, ?array $classes = null): ?RedisLock\QuorumException
{
	$thrown = throws(RedisLock\QuorumException::class, $call, $what);
	if (!$thrown instanceof RedisLock\QuorumException) {
		return null;
	}
	// Who had not answered when the outcome was certain is named as well, if he takes long on a busy machine.
	$late = array_filter($thrown->errors, fn (mixed $error, string $address) => !in_array($address, $addresses, true)
		&& $error instanceof Throwable && str_contains($error->getMessage(), 'had not answered yet'), ARRAY_FILTER_USE_BOTH);
	$named = array_keys(array_diff_key($thrown->errors, $late));
	sort($named);
	sort($addresses);
	same($addresses, $named, "$what: these nodes are named");
	// A late node has no error of its own yet. Most of the expected ones must have had their say.
	$answered = array_filter($thrown->errors, fn (mixed $error) => !str_contains(show($error), 'had not answered yet'));
	$others = array_filter(2 * count($answered) > count($addresses) ? $answered : $thrown->errors, fn (mixed $error) => !$error instanceof RedisLock\FailureException || $error->getMessage() === ''
		|| ($classes !== null && !in_array(get_class($error), $classes, true)));
	same([], array_map(show(...), $others), "$what: each with what was wrong with it");
	return $thrown;
}
