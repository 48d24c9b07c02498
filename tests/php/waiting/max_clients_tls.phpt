--TEST--
A waiter goes on with one connection on a full server with TLS, which refuses the second without saying why
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../tls/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
?>
--FILE--
<?php
require __DIR__ . '/../tls/tls.inc';
require __DIR__ . '/waiting.inc';

$authority = new Authority();
$server = tls_server($authority->issue('IP:127.0.0.1'), $authority, ['maxclients' => '2']);
$queue = new Queue(server: $server);
$queue->redis->must('SET', lock_key('job'), 'another');
$dsn = tls_dsn($server, ['cafile' => $authority->file]);
$client = ['servers' => $dsn, 'connectTimeout' => 60.0, 'timeout' => 60.0];
$hasRoom = fn () => $queue->redis->info('clients')['connected_clients'] === '1';

// The first wait ends before the waiter has noticed that the server is full, and the second ends afterwards.
foreach ([0.5, 1.5] as $wait) {
	wait_until($hasRoom, 'one more can connect');
	$waiter = $queue->waiter('waiter', $wait, client: $client);
	$said = array_diff_key($waiter->hear(), ['waited' => 0]);
	same(['fence' => null, 'released' => null], $said, "$wait s: null at the end of the wait");
	$waiter->end();
}

wait_until($hasRoom, 'one more can connect');
$queue->redis->must('CONFIG', 'RESETSTAT');
$line = ['waiter' => $queue->waiter('waiter', 600.0, client: $client)];
wait_until(fn () => $queue->redis->info('stats')['rejected_connections'] > 0, 'a second connection is refused');
$queue->redis->must('DEL', lock_key('job'));
$queue->checkServed($line);
done();
--EXPECT--
4 checks passed
