--TEST--
A login that changes: in a cluster, behind sentinels, on a quorum, and in the next request
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/sentinel.inc';
require __DIR__ . '/../faults/web.inc';
require __DIR__ . '/../include/timed.inc';

/** @param iterable<RedisServer> $servers */
function allow(iterable $servers, string $password): void
{
	foreach ($servers as $server) {
		$server->connect()->must('ACL', 'SETUSER', 'app', 'reset', 'on', ">$password", '~*', '+@all');
		$server->connect()->must('CLIENT', 'KILL', 'USER', 'app');
	}
}
$asked = 0;
$password = 'first';
$login = function () use (&$asked, &$password): string {
	$asked++;
	return $password;
};

$cluster = new Cluster();
allow($cluster->nodes, $password);
$dsn = $cluster->nodes[0]->tcpDsn('app');
$names = array_map($cluster->nameOn(...), $cluster->nodes);
$work = function () use (&$dsn, $names, $login): bool {
	$client = new RedisLock\Client($dsn, prefix(), login: $login);
	$locks = array_map(fn (string $name) => $client->lock($name), $names);
	$fences = array_map(fn (RedisLock $lock) => $lock->acquire(), $locks);
	return min($fences) > 0 && array_map(fn (RedisLock $lock) => $lock->release(), $locks) === [true, true, true];
};
check($work(), 'a cluster');
same(3, $asked, 'each node asks once');
$password = 'second';
allow($cluster->nodes, $password);
check($work(), 'with another password');
same(6, $asked, 'each node asks again');
$dsn .= "?seed=127.0.0.1:{$cluster->nodes[1]->port}";
check($work(), 'with seeds');

/* One process for all requests. Each takes a lock and leaves it to the end; its connection may be closed before that. */
$web = new WebServer(<<<'PHP'
	if (isset($_GET['dsn'])) {
		$client = new RedisLock\Client($_GET['dsn'], prefix(), login: function () {
			echo 'asked ';
			return 'second';
		});
		static $kept;
		$kept = $client->lock($_GET['name'], 60.0);
		echo $kept->acquire() > 0 ? 'held' : 'not held';
		isset($_GET['closes']) && (new RespConnection("unix://$_GET[closes]"))->must('CLIENT', 'KILL', 'USER', 'app');
	}
	PHP);
$query = ['dsn' => $cluster->nodes[0]->tcpDsn('app'), 'name' => $names[1], 'closes' => $cluster->nodes[1]->socket];
same('asked asked held', $web->get(http_build_query($query)), 'a request whose release cannot log in');
$begun = hrtime(true);
for ($i = 0; $i < 12; $i++) {
	$web->get();
}
lasts(0, 6, (hrtime(true) - $begun) / 1e9, 'it does not hold up each of the next ones for a second');
unset($cluster);

[$guarded, $guard] = Watched::login('guard', 'hush');
$watched = new Watched(sentinelOptions: $guarded);
allow($watched->servers, $password);
$asked = 0;
$client = new RedisLock\Client($watched->dsn('app', $guard), prefix(), login: $login);
$lock = $client->lock('job');
check($lock->acquire() > 0 && $lock->release(), 'behind sentinels, which have a password of their own');
same(1, $asked, 'only the master asks');
unset($watched);

$nodes = [RedisServer::start(tcp: true), RedisServer::start(tcp: true), RedisServer::start(tcp: true)];
allow($nodes, $password);
$asked = 0;
$dsns = array_map(fn (RedisServer $node) => $node->tcpDsn('app'), $nodes);
$client = new RedisLock\Client($dsns, prefix(), timeout: 0.8, login: function () use ($login): string {
	usleep(600_000);
	return $login();
});
$client->initializeQuorum();
$lock = $client->lock('job');
check($lock->acquire() > 0 && $lock->release(), 'a quorum, which gets back the time of three logins');
same(3, $asked, 'each node asks');
allow($nodes, $password);
$failing = new RedisLock\Client($dsns, prefix(), login: fn () => throw new DomainException('no token'));
throws(DomainException::class, fn () => $failing->lock('job')->acquire(), 'what it throws arrives', 'no token');
check($lock->acquire() > 0 && $lock->release(), 'and nothing is left of that');

$get = fn (string $user) => $web->get(http_build_query(['dsn' => $nodes[0]->tcpDsn($user), 'name' => 'job']));
same('asked held', $get('app'), 'the first request');
same('held', $get('app'), 'the next one finds the connection, and a lock that was given back');
$nodes[0]->connect()->must('ACL', 'SETUSER', 'other', 'on', '>second', '~*', '+@all');
same('asked held', $get('other'), 'another user does not');
done();
?>
--EXPECT--
16 checks passed
