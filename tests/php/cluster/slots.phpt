--TEST--
A cluster: a client that knows the slots sends each name straight to its master, whatever bytes the name has
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
if (redis_is_before('6.2')) {
	die('skip Redis 6.0 has no INFO errorstats');
}
?>
--FILE--
<?php

require __DIR__ . '/../include/cluster.inc';

$cluster = new Cluster();
$client = $cluster->client();
// Following a redirection could hide a wrong slot, so the servers count them.
$redirections = fn (): int => array_sum(array_map(
	fn (RedisServer $node) => (int) substr($node->connect()->info('errorstats')['errorstat_MOVED'] ?? '', 6),
	$cluster->nodes,
));
$take = fn (string $name) => $client->lock($name, 600.0)->synchronized(fn () => true);

$elsewhere = array_map($cluster->nameOn(...), $cluster->masters());
array_map($take, $elsewhere);
check($redirections() > 0, 'a new client is redirected');
wait_until(function () use ($redirections, $take, $elsewhere): bool {
	$before = $redirections();
	array_map($take, $elsewhere);
	return $redirections() === $before;
}, 'it knows where these are');

$before = $redirections();
foreach (array_diff(range(0, 255), [ord('}')]) as $byte) {
	$take('name ' . chr($byte));
}
array_map($take, ["{\xff\x80}tagged", '名前', str_repeat("\xfe", 1024)]);
same($before, $redirections(), 'no name is redirected');
done();
--EXPECT--
2 checks passed
