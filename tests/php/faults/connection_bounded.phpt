--TEST--
Clients with ever new timeouts and addresses leave a bounded number of connections
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

$server = RedisServer::start(['databases' => '200']);
$redis = $server->connect();
$holder = $server->client(prefix())->lock('held', 600.0);
$holder->acquire();
$kinds = [
	'timeouts' => fn (int $i) => new RedisLock\Client($server->dsn(), prefix(), timeout: 30.0 + $i),
	'databases' => fn (int $i) => new RedisLock\Client($server->dsn('', "db=$i"), prefix(), timeout: 30.0),
];
foreach ($kinds as $kind => $client) {
	for ($i = 0; $i < 150; $i++) {
		$client($i)->lock('job')->synchronized(fn () => null);
	}
	wait_until(fn () => $redis->info('clients')['connected_clients'] <= 1 + 64, "most are closed after many $kind");
}
same(true, $holder->release(), 'a lock outlives the connection that acquired it');
done();
--EXPECT--
1 checks passed
