--TEST--
TLS: sessions are resumed again after a proxy has closed a connection during an outage
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/tls.inc';

// The PINGs count the whole handshakes, as in resumed.phpt.
$ca = new Authority();
$server = tls_server($ca->issue('IP:127.0.0.1'), $ca, ['tls-protocols' => 'TLSv1.3', 'tls-auth-clients' => 'yes']);
$dsn = tls_dsn($server, ['cafile' => $ca->file, 'connect_timeout' => 20] + $ca->issue('DNS:worker')->options());
$lock = (new RedisLock\Client($dsn, 'test:', timeout: 20.0))->lock('job', 60.0);
check($lock->acquire() > 0 && $lock->release(), 'the first connection gets a session');

$server->kill();
$proxy = new Worker(<<<'PHP'
	$door = stream_socket_server("tcp://127.0.0.1:$argument");
	tell('listens');
	$client = stream_socket_accept($door, 60);
	stream_socket_recvfrom($client, 65536);
	fclose($door);
	PHP, $server->port);
$proxy->hear();
throws(RedisLock\ConnectionException::class, fn () => $lock->acquire(), 'during the outage');
$proxy->end();
$server->boot();

$redis = $server->connect();
wait_until(function () use ($server, $redis, $lock): bool {
	$pings = calls_of($server, 'ping');
	$lock->synchronized(fn () => null);
	$redis->must('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
	// An older server never resumes a session.
	return calls_of($server, 'ping') === $pings || redis_is_before('6.2.8');
}, 'a session is resumed', 30.0, 0.5);
done();
--EXPECT--
2 checks passed
