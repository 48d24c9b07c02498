--TEST--
Quorum: the host names of all nodes are looked up at the same time
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/../faults/namespace.inc';
if (namespace_command() === null) {
	echo 'skip no network namespace can be made here';
}
?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/../faults/name_server.inc';

const NODES = 11;

enter_namespace();

$folder = sys_get_temp_dir() . '/redislock-' . bin2hex(random_bytes(4));
mkdir($folder);
register_shutdown_function(fn () => run_or_fail('rm -r ' . escapeshellarg($folder)));
$names = name_server($folder);
$servers = $dsns = [];
for ($i = 0; $i < NODES; $i++) {
	$servers[$i] = RedisServer::start(tcp: true);
	$dsns[$i] = "redis://node$i.test:{$servers[$i]->port}";
}
$client = new RedisLock\Client($dsns, prefix(), connectTimeout: 20.0, timeout: 20.0);

// Nobody gets an answer before all have asked.
$names->ask(NODES);
$client->initializeQuorum();
foreach ($servers as $i => $server) {
	check($server->connect()->must('DBSIZE') > 0, "node $i has heard of it");
}
check(acquire_briefly($client->lock('job')) > 0, 'a lock');
done();
?>
--EXPECT--
13 checks passed
