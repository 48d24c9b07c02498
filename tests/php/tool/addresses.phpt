--TEST--
The tool runs the table of addresses
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/addresses.inc';

$settings = ['redislock.timeout' => '30', 'redislock.connect_timeout' => '30'];
$ls = fn ($dsn) => tool(['ls'], ['REDISLOCK_SERVERS' => $dsn, 'REDISLOCK_PREFIX' => 'test:'], settings: $settings);
foreach (live_addresses(RedisServer::start(tcp: true)) as $dsn) {
	$said = $ls($dsn);
	same([0, true], [$said['status'], str_contains($said['out'], 'job')], "$dsn: {$said['err']}");
}
foreach (refused_addresses() as $dsn => $words) {
	['status' => $status, 'err' => $error] = $ls($dsn);
	same([64, true, false], [$status, str_contains($error, $words), str_contains($error, 's3cret')], "$dsn: $error");
}
done();
--EXPECT--
73 checks passed
