--TEST--
A cluster: every use of a lock works on each master, whichever node the DSN names; a name that has two slots is refused
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/uses.inc';
require __DIR__ . '/../include/busy_set.inc';

$cluster = new Cluster(options: ['user' => ['app', 'on', '>s:cret', '~*', '+@all']]);
foreach ($cluster->masters() as $i => $master) {
	check_uses($cluster->nodes[0]->tcpDsn('app:s%3Acret'), $cluster->nameOn($master), $cluster->connect(...));
	check(preg_match('/ user=app\s/', $master->connect()->must('CLIENT', 'LIST')) === 1, "user and password are those of node $i, too");
}
$seeds = "seed=127.0.0.1:{$cluster->nodes[1]->port}&seed=127.0.0.1:{$cluster->nodes[2]->port}";
check_uses($cluster->dsn(query: $seeds), '{user:7}:mail', $cluster->connect(...));
check_busy_sets(new RedisLock\Client($cluster->dsn(), prefix(), timeout: 30.0), 'a cluster');

$client = $cluster->client();
check(acquire_briefly($client->lock('a{b')) > 0, 'a name with only an opening brace has one slot');
$calls = function () use ($cluster): array {
	$all = array_map(fn (RedisServer $node) => $node->connect()->calls(), $cluster->nodes);
	$tables = array_sum([...array_column($all, 'cluster|slots'), ...array_column($all, 'cluster')]);
	return [array_sum(array_map(array_sum(...), $all)) - $tables, $tables];
};
$begin = hrtime(true);
[$before, $tablesBefore] = $calls();
foreach (['a}b', '}', '{}a', 'a{}b'] as $name) {
	throws(ValueError::class, fn () => $client->lock($name)->acquire(), "acquire $name", '}');
	throws(ValueError::class, fn () => $client->lock($name)->attach('token'), "attach $name", '}');
	throws(ValueError::class, fn () => $client->release($name, 'token'), "release $name", '}');
	throws(ValueError::class, fn () => $client->forceRelease($name), "forceRelease $name", '}');
	throws(ValueError::class, fn () => $client->inspect($name), "inspect $name", '}');
}
[$after, $tables] = $calls();
same($before, $after, 'nothing was sent');
// The slot table is good for a second, and that second may end at any moment.
between(0, ceil((hrtime(true) - $begin) / 1e9), $tables - $tablesBefore, 'but a question for an old slot table');
done();
?>
--EXPECTF--
%d checks passed
