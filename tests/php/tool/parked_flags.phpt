--TEST--
redislock ls and top leave out the flags of parked messages, unless the pattern asks for them
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start();
$environment = ['REDISLOCK_SERVERS' => $server->dsn(), 'REDISLOCK_PREFIX' => 'shop:'];
$client = $server->client('shop:');
$flag = 'redislock:parked:' . str_repeat('0a', 16);
$real = ['redislock:parked:car', 'wallet:7'];
foreach ([$flag, ...$real] as $name) {
	$client->lock($name, 600.0, autoRelease: false)->acquire();
}
$patterns = [[[], $real], [['*:*'], $real], [['*parked*'], [$flag, $real[0]]], [['redislock:*'], [$flag, $real[0]]]];
foreach ($patterns as [$pattern, $wanted]) {
	$top = tool_json(['top', '--count', '1', '-i', '0.2', ...$pattern], $environment)[0]['locks'];
	foreach (['ls' => tool_json(['ls', ...$pattern], $environment), 'top' => $top] as $command => $locks) {
		$names = array_column($locks, 'name');
		sort($names);
		same($wanted, $names, "$command " . implode($pattern));
	}
}
done();
--EXPECT--
16 checks passed
