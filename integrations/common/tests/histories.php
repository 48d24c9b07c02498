<?php

/*
 * `redislock run` and the packages' Reacquisition both decide whether a job goes on after the loss of its lock. This
 * runs one table of histories on both, on the deployment that its argument names. A row in which they differ says why.
 * The jobs under `run` log in as the manual's Redis user.
 */

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\Common\Retry\Patience;
use RedisLock\Common\Retry\Retry;

require __DIR__ . '/work.inc';
require __DIR__ . '/../../../tests/php/tool/lost_lock.inc';

const GOES_ON = 'goes on';
const STOPS = 'stops';

/** One lock on a deployment, and what can happen to it. */
final class History
{
	public readonly string $name;

	/** @var list<RespConnection> the server that has the lock, or all nodes of a quorum */
	public readonly array $masters;

	/** With the shortest retention. */
	public readonly Client $client;

	public Work|Tool $job;

	/** @param Closure(string): list<RedisServer> $masters those of a key */
	public function __construct(private readonly string $dsn, Closure $masters)
	{
		$this->name = bin2hex(random_bytes(6));
		$this->masters = array_map(static fn ($server) => $server->connect(), $masters(lock_key($this->name)));
		$this->client = new Client($dsn, prefix(), timeout: 30.0, fenceRetention: 0.0);
	}

	/** @return list<mixed> */
	public function send(string|int ...$words): array
	{
		return array_map(static fn (RespConnection $redis) => $redis->must(...$words), $this->masters);
	}

	/** As in a crash. A real one would put the nodes of a quorum into quarantine. */
	public function forget(): void
	{
		$this->send('DEL', lock_key($this->name), fence_key($this->name), side_key(lock_key($this->name), 'details'));
	}

	/** @return Closure(): void brings the lock's keys back, as a snapshot or a lagging replica would */
	public function snapshot(): Closure
	{
		$keys = $this->masters[0]->must('KEYS', "*$this->name*");
		$values = array_map(fn (string $key) => $this->masters[0]->must('GET', $key), $keys);
		return function () use ($keys, $values): void {
			$this->forget();
			array_map(fn (string $key, string $value) => $this->send('SET', $key, $value, 'PX', 60000), $keys, $values);
		};
	}

	/** Lets a majority of the servers evict all keys that expire. */
	public function evict(): void
	{
		foreach (array_slice($this->masters, 0, intdiv(count($this->masters), 2) + 1) as $redis) {
			$redis->must('CONFIG', 'SET', 'maxmemory-policy', 'volatile-ttl');
			$redis->must('CONFIG', 'SET', 'maxmemory', '1');
			wait_until(static fn () => $redis->must('KEYS', '*:fence') === [], 'Redis has evicted the fencing tokens');
			$redis->must('CONFIG', 'SET', 'maxmemory', '0');
		}
	}

	public function rival(): RedisLock
	{
		$rival = $this->client->lock($this->name, 60.0, autoRelease: false, label: 'rival');
		$rival->acquire(30.0);
		$this->settle();
		return $rival;
	}

	public function token(): ?string
	{
		return $this->client->inspect($this->name)['token'];
	}

	public function cli(string ...$words): void
	{
		$ran = tool([...$words, '-s', $this->dsn, $this->name], settings: ['redislock.fence_retention' => '0']);
		same(0, $ran['status'], "$words[0]: $ran[err]");
	}

	/** An acquisition on a quorum returns before its last node has the lock. */
	public function settle(): void
	{
		$token = $this->token();
		wait_until(fn () => array_unique($this->send('GET', lock_key($this->name))) === [$token], 'all nodes agree');
	}

	/** Lets the job lose its lock, and acquire it again. */
	public function recover(): void
	{
		$this->forget();
		if ($this->job instanceof Work) {
			$this->job->checkpoint();
		} else {
			$this->job->signal('CONT');
			$this->job->until('so it was acquired again', 2);
			$this->job->signal('STOP');
		}
		$this->settle();
	}

	public function tidy(): void
	{
		$this->send('CONFIG', 'SET', 'maxmemory', '0');
		$this->send('CONFIG', 'SET', 'maxmemory-policy', 'noeviction');
		$this->send('CONFIG', 'RESETSTAT');
		$this->send('ACL', 'SETUSER', 'default', '+info');
		$this->send(...manual_user());
	}
}

final class Row
{
	/**
	 * @param Closure(History): mixed $events what happens while the job works
	 * @param string|null $packages their outcome, if it is not that of `run`
	 * @param (Closure(History): mixed)|null $before what has happened before it started. $events gets its result
	 */
	public function __construct(
		public readonly Closure $events,
		public readonly string $run,
		public readonly ?string $packages = null,
		public readonly ?string $because = null,
		public readonly ?Closure $before = null,
		public readonly int $ttl = 90,
		public readonly bool $onQuorum = true,
	) {
	}
}

/** @return iterable<string, Row> */
function same_outcomes(): iterable
{
	yield 'Redis loses everything' => new Row(static fn (History $h) => $h->forget(), GOES_ON);
	yield 'the lock is deleted' => new Row(static fn (History $h) => $h->send('DEL', lock_key($h->name)), GOES_ON);
	yield 'a rival holds the lock' => new Row(static fn (History $h) => [$h->forget(), $h->rival()], STOPS);
	yield 'a rival has finished' => new Row(static fn (History $h) => [$h->forget(), $h->rival()->release()], STOPS);
	yield 'a second crash erases a rival' => new Row(
		static fn (History $h) => [$h->forget(), $h->rival()->release(), $h->forget()],
		GOES_ON,
	);
	yield 'a SET NX client holds the lock' => new Row(
		static fn (History $h) => $h->send('SET', lock_key($h->name), 'other', 'PX', 60000),
		STOPS,
	);
	yield "the job's own earlier lock comes back" => new Row(static function (History $h): void {
		$restore = $h->snapshot();
		$h->recover();
		$restore();
	}, GOES_ON, ttl: 12);

	$operators = [
		'release --force' => static fn (History $h) => $h->cli('release', '--force', '--yes'),
		'release --token' => static fn (History $h) => $h->cli('release', '--token', (string) $h->token()),
		'forceRelease()' => static fn (History $h) => $h->client->forceRelease($h->name),
		"a framework's forced release" => static fn (History $h) =>
			(new Retry(static fn () => new Patience(0.0, 0.0, 0.0)))->forceRelease($h->client, $h->name),
	];
	foreach ($operators as $how => $operator) {
		yield "$how, nearly a day ago, with a short retention" => new Row(static function (History $h) use ($operator) {
			$h->send('PEXPIRE', fence_key($h->name), 60000);
			$operator($h);
			foreach ($h->masters as $redis) {
				$redis->must('EXPIRE', fence_key($h->name), $redis->must('TTL', fence_key($h->name)) - 86000);
			}
		}, STOPS);
		yield "$how on a full Redis" => new Row(static function (History $h) use ($operator): void {
			$h->send('CONFIG', 'SET', 'maxmemory', '1');
			$operator($h);
			$h->send('CONFIG', 'SET', 'maxmemory', '0');
		}, STOPS);
	}
}

/** @return iterable<string, Row> */
function meant_differences(): iterable
{
	$table = "the fence table rejects a framework's writes after a rival's, while run only has Redis to ask";
	yield 'Redis evicts the lock' => new Row(static fn (History $h) => $h->evict(), STOPS, GOES_ON, $table);
	yield "Redis evicts a rival's token" => new Row(static function (History $h): void {
		$own = $h->masters[0]->must('GET', fence_key($h->name));
		$h->forget();
		$h->rival()->release();
		$h->settle();
		// On a quorum, the last node has missed the rival.
		$h->masters[count($h->masters) - 1]->must('SET', fence_key($h->name), $own, 'PX', 60000);
		$h->evict();
	}, STOPS, GOES_ON, $table);
	yield "Redis evicts an operator's trace" => new Row(static function (History $h): void {
		$h->cli('release', '--force', '--yes');
		array_map(static fn ($redis) => $redis->must('DEL', fence_key($h->name)), array_slice($h->masters, 2));
		$h->evict();
	}, STOPS, GOES_ON, 'the packages do not ask about evictions, and a missed operator costs no data');
	yield 'Redis loses everything, and refuses INFO' => new Row(static function (History $h): void {
		$h->forget();
		$h->send('ACL', 'SETUSER', 'default', '-info');
		$h->send('ACL', 'SETUSER', 'locks', '-info');
	}, STOPS, GOES_ON, $table, onQuorum: false);
	yield 'Redis loses everything, and is full' => new Row(
		static fn (History $h) => [$h->forget(), $h->send('CONFIG', 'SET', 'maxmemory', '1')],
		STOPS,
		GOES_ON,
		'fenced work can go on without its lock, and asks again at its next checkpoint',
	);

	$smaller = 'the fence table rejects a holder with a smaller token, while run cannot tell whether it still works';
	yield "an earlier job's lock comes back" => new Row(
		static fn (History $h, Closure $restore) => $restore(),
		STOPS,
		GOES_ON,
		$smaller,
		static function (History $h): Closure {
			$earlier = $h->rival();
			$restore = $h->snapshot();
			$earlier->release();
			return $restore;
		},
	);
	yield "the job's earlier lock comes back, and somebody had attached to it" => new Row(static function (History $h) {
		$h->client->lock($h->name, autoRelease: false, label: 'heir')->attach((string) $h->token());
		$restore = $h->snapshot();
		$h->recover();
		$restore();
	}, STOPS, GOES_ON, $smaller, ttl: 12);
	$raise = static fn (History $h) => $h->send('SET', fence_key($h->name), 8_000_000_000_000_000, 'PX', 60000);
	yield 'a raised fence is lost, and a rival holds the lock' =>
		new Row(static fn (History $h) => [$h->forget(), $h->rival()], STOPS, GOES_ON, $smaller, $raise);
	yield 'a raised fence is lost' => new Row(static fn (History $h) => $h->forget(), STOPS, GOES_ON, $smaller, $raise);
}

/** @return list<string> the manual's command for a user named "locks", for the prefix of this test and a cluster */
function manual_user(): array
{
	$page = (string) file_get_contents(__DIR__ . '/../../../docs/operations/redis-setup.md');
	preg_match('/^ACL SETUSER locks on >s3cret .*/m', $page, $line);
	$words = explode(' ', (string) preg_replace('/(?<!}:)redislock:/', prefix(), $line[0]));
	return [...$words, '+cluster|slots', '+asking'];
}

/** The job ends before its next renewal, so its release finds the loss. */
function outcome_of(Tool $job): string
{
	$job->type("0\n");
	$job->signal('CONT');
	['status' => $status, 'err' => $said] = $job->end();
	return match (true) {
		$status === 0 && str_contains($said, 'so it was acquired again') => GOES_ON,
		$status === 79 && str_contains($said, 'was not acquired again') => STOPS,
		default => "$status: $said",
	};
}

/**
 * @param list<RedisServer> $servers
 * @param Closure(string): string $dsn with these credentials
 * @param Closure(string): list<RedisServer> $masters those of a key
 * @param (Closure(RedisServer, string): RedisServer)|null $replace ends the master of a key, and returns the next one
 */
function check_histories(array $servers, Closure $dsn, Closure $masters, ?Closure $replace = null): void
{
	array_map(static fn (RedisServer $server) => $server->connect()->must(...manual_user()), $servers);
	foreach ([...same_outcomes(), ...meant_differences()] as $what => $row) {
		foreach (['run' => $row->run, 'Reacquisition' => $row->packages ?? $row->run] as $who => $expected) {
			$history = new History($dsn(''), $masters);
			if (!$row->onQuorum && count($history->masters) > 1) {
				continue;
			}
			$past = $row->before?->__invoke($history);
			if ($who === 'run') {
				$history->job = start_job($dsn('locks:s3cret'), $history->name, ttl: $row->ttl);
				$history->settle();
				// No renewal may come between the steps of a history.
				$history->job->signal('STOP');
			} else {
				$history->job = new Work(new Client($dsn(''), prefix(), timeout: 30.0), name: $history->name);
				$history->settle();
			}
			($row->events)($history, $past);
			$holder = $history->token();
			$outcome = $history->job instanceof Tool
				? outcome_of($history->job)
				: ($history->job->checkpoint() === 'stops' ? STOPS : GOES_ON);
			same($expected, $outcome, "$who: $what" . ($row->because === null ? '' : ", where $row->because"));
			if ($outcome === STOPS) {
				same($holder, $history->token(), "$who: $what: the lock is left as it was");
			}
			$history->tidy();
		}
	}
	if ($replace === null) {
		return;
	}
	$job = start_job($dsn('locks:s3cret'), 'alone', ttl: 600);
	$master = $replace($masters(lock_key('alone'))[0], lock_key('alone'));
	// The replica has lagged.
	forget_lock($master, 'alone');
	same(GOES_ON, outcome_of($job), 'run: the master crashes');
}

function check_one_server(): void
{
	$server = RedisServer::start();
	check_histories([$server], $server->dsn(...), static fn () => [$server], static function () use ($server) {
		$server->restart();
		$server->connect()->must(...manual_user());
		return $server;
	});
}

function check_sentinel(): void
{
	$watched = new Watched(downAfter: 600_000);
	$replace = static function (RedisServer $master) use ($watched): RedisServer {
		$master->kill();
		return $watched->waitReplaced($master);
	};
	check_histories($watched->servers, $watched->dsn(...), static fn () => [$watched->master()], $replace);
}

function check_cluster(): void
{
	$cluster = new Cluster(1);
	$cluster->setNodeTimeout(600_000);
	$replace = static function (RedisServer $master, string $key) use ($cluster): RedisServer {
		$cluster->setNodeTimeout(1000);
		$master->kill();
		return $cluster->waitReplaced($master, $key);
	};
	$dsn = static fn (string $login) => str_replace('://', $login === '' ? '://' : "://$login@", $cluster->seededDsn());
	check_histories($cluster->nodes, $dsn, static fn (string $key) => [$cluster->owner($key)], $replace);
}

function check_quorum(): void
{
	$nodes = array_map(static fn () => RedisServer::start(), range(1, 3));
	$dsn = static fn (string $login) => implode(',', array_map(static fn ($node) => $node->dsn($login), $nodes));
	(new Client($dsn(''), prefix(), timeout: 30.0))->initializeQuorum();
	check_histories($nodes, $dsn, static fn () => $nodes);
}

('check_' . $argv[1])();
done();
exit(Checks::$failed === 0 ? 0 : 1);
