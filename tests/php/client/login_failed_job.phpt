--TEST--
A job that throws or exits after its connection has become idle releases its lock without the login callback
--EXTENSIONS--
redislock
--INI--
redislock.idle_timeout=0.1
opcache.jit=disable
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../include/sentinel.inc';
require __DIR__ . '/../quorum/quorum.inc';

// This release cannot ask for new credentials. If the old ones have expired and the connection has closed, the lock of
// a job that throws or exits inside synchronized() therefore stays until it expires.

final class Deployment
{
	public int $asked = 0;
	public string $password = '';
	public readonly RedisLock\Client $client;
	/** @var list<RespConnection> */
	private readonly array $admins;

	public function __construct(
		public readonly string|array $dsn,
		private readonly RedisLock\Client $observer,
		array $servers,
		public readonly array $names = ['a', 'b', 'c'],
	) {
		$this->admins = array_map(fn (RedisServer $server) => $server->connect(), $servers);
		$this->changePassword();
		$asked = &$this->asked;
		$password = &$this->password;
		$login = static function () use (&$asked, &$password): string {
			$asked++;
			return $password;
		};
		$this->client = new RedisLock\Client($dsn, prefix(), 20.0, 20.0, login: $login);
	}

	public function changePassword(): void
	{
		$this->password .= 'x';
		foreach ($this->admins as $admin) {
			$admin->must('ACL', 'SETUSER', 'app', 'reset', 'on', ">$this->password", '~*', '+@all');
		}
	}

	public function closeConnections(?int $count = null): void
	{
		foreach (array_slice($this->admins, 0, $count) as $admin) {
			$admin->must('CLIENT', 'KILL', 'USER', 'app');
		}
	}

	public function held(): array
	{
		return array_filter($this->names, fn (string $name) => $this->observer->inspect($name)['held']);
	}

	/** The job is idle, does what is given, and throws. */
	public function fail(Closure $synchronized, Closure $last, string $what): void
	{
		$job = function () use ($last, &$asked): never {
			usleep(120_000);
			$last();
			$asked = $this->asked;
			throw new DomainException();
		};
		throws(DomainException::class, fn () => $synchronized($job), "$what: the job's exception arrives");
		same($asked, $this->asked, "$what: the callback does not run meanwhile");
	}
}

$server = RedisServer::start();
$cluster = new Cluster(options: ['cluster-node-timeout' => '60000']);
$watched = new Watched(downAfter: 60_000);
$quorum = Quorum::start(3);
$patient = ['timeout' => 20.0, 'connectTimeout' => 20.0];
$deployments = [
	'one server' => new Deployment($server->dsn('app'), $server->client(prefix(), ...$patient), [$server]),
	'cluster' => new Deployment(
		$cluster->nodes[0]->tcpDsn('app'),
		$cluster->client(...$patient),
		$cluster->nodes,
		array_map($cluster->nameOn(...), $cluster->nodes),
	),
	'Sentinel' => new Deployment($watched->dsn('app'), $watched->client(...$patient), $watched->servers),
	'quorum' => new Deployment($quorum->dsns('app'), $quorum->client(...$patient), $quorum->nodes),
];

foreach ($deployments as $where => $on) {
	[$client, $name] = [$on->client, $on->names[1]];
	// These objects stay alive, so that no destructor releases their locks.
	$kinds = [
		'lock' => $client->lock($name, 100.0)->synchronized(...),
		'renewFor' => $client->lock($name, 100.0, renewFor: 600.0)->synchronized(...),
		'set' => $client->locks($on->names, 100.0)->synchronized(...),
	];
	if ($where !== 'quorum') {
		$kinds['shared'] = $client->lock($name, 100.0)->synchronizedRead(...);
		$kinds['semaphore'] = $client->semaphore($name, 2, 100.0)->synchronized(...);
	}
	foreach ($kinds as $kind => $synchronized) {
		// The job logs in with the present password.
		$on->closeConnections();
		$on->fail($synchronized, $on->closeConnections(...), "$where, $kind");
		same([], $on->held(), "$where, $kind: released on a new connection, with the last credential");

		$on->fail($synchronized, function () use ($on): void {
			$on->changePassword();
			client()->inspect('another server');
		}, "$where, $kind");
		same([], $on->held(), "$where, $kind: released on the old connection, although another one was used since");
	}

	$ways = [
		'in synchronized()' => '$set->synchronized($job);',
		'after acquire()' => '$set->acquire(); $job();',
	];
	foreach ($ways as $how => $code) {
		$worker = new Worker(<<<'PHP'
			[$dsn, $prefix, $password, $names] = $argument;
			$login = fn () => isset($GLOBALS['exits']) ? exit('asked') : $password;
			$set = (new RedisLock\Client($dsn, $prefix, 20.0, 20.0, login: $login))->locks($names, 100.0);
			$job = function () {
				usleep(120_000);
				$GLOBALS['exits'] = true;
				exit(3);
			};
			PHP . $code, [$on->dsn, prefix(), $on->password, $on->names], ['redislock.idle_timeout' => '0.1']);
		same(['output' => '', 'status' => 3], $worker->end(), "$where: exit() $how");
		wait_until(fn () => $on->held() === [], "$where: exit() $how releases the locks");
	}

	// This client finds the connections of the first one, so it never sees a credential. They must not expire.
	ini_set('redislock.idle_timeout', '600');
	$second = new RedisLock\Client($on->dsn, prefix(), 20.0, 20.0, login: fn () => throw new LogicException());
	if ($where === 'cluster') {
		$kinds['set'](fn () => null);
		$set = $second->locks($on->names, 100.0);
		$on->fail($set->synchronized(...), fn () => $on->closeConnections(1), "$where, set");
		wait_until(fn () => $on->held() === [$on->names[0]], "$where: only the first master keeps its lock");
		$client->forceRelease($on->names[0]);
	}
	if ($where === 'quorum') {
		foreach (['lock', 'set'] as $kind) {
			$on->fail($kinds[$kind], function () use ($on): void {
				$on->changePassword();
				$on->closeConnections(1);
			}, "$where, $kind");
			same([], $on->held(), "$where, $kind: a node that refuses the login does not keep the others from it");
			$quorum->look(0)->must('DEL', ...array_map(lock_key(...), $on->names));
		}
		$locks = ['lock' => $second->lock($name, 100.0), 'set' => $second->locks($on->names, 100.0)];
		foreach ($locks as $kind => $lock) {
			$quorum->warmUp($client);
			$on->fail($lock->synchronized(...), fn () => $on->closeConnections(1), "$where, $kind");
			wait_until(fn () => $on->held() === [], "$where, $kind: nor does a node for which it has no credential");
			$quorum->look(0)->must('DEL', ...array_map(lock_key(...), $on->names));
		}
	}
	ini_restore('redislock.idle_timeout');
	// A new client applies the setting.
	client();

	$on->fail($kinds['lock'], function () use ($on): void {
		$on->changePassword();
		$on->closeConnections();
	}, "$where, no way to log in");
	same([1 => $name], $on->held(), "$where: without a connection or a valid credential, the lock stays");
	same('ran', $client->lock('next')->synchronized(fn () => 'ran'), "$where: the next job logs in");
}

$on = $deployments['one server'];
$proxy = FaultProxy::before($server);
$client = new RedisLock\Client("unix://app@$proxy->socket", prefix(), 20.0, 1.0, login: fn () => $on->password);
$lock = $client->lock('gateway', 100.0);
$forget = fn () => $proxy->onCommand('release', 'swallow');
$on->fail(fn (Closure $job) => $lock->synchronized($job, 20.0), $forget, 'a gateway has forgotten the connection');
wait_until_free('gateway', $server->connect());
done();
--EXPECT--
146 checks passed
