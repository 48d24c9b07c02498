--TEST--
TLS: a new connection resumes the session of an earlier one; a server that refuses this is used all the same
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tls.inc';

/*
 * With a certificate of the client and TLS 1.3, a connection begins with a PING, unless it resumes a session: then the
 * server has accepted the certificate already. So the server counts the handshakes that were whole.
 */
$ca = new Authority();
// An older server closes without close_notify, and OpenSSL discards a session that ended so.
$resumes = !redis_is_before('6.2.8');
foreach (['yes' => $resumes ? 1 : 5, 'no' => 5] as $caching => $whole) {
	$server = tls_server($ca->issue('IP:127.0.0.1'), $ca, [
		'tls-protocols' => 'TLSv1.3', 'tls-auth-clients' => 'yes', 'tls-session-caching' => $caching,
	]);
	$redis = $server->connect();
	$pings = calls_of($server, 'ping');
	$dsn = tls_dsn($server, ['cafile' => $ca->file, 'connect_timeout' => 20] + $ca->issue('DNS:worker')->options());
	$lock = (new RedisLock\Client($dsn, 'test:', timeout: 20.0))->lock('job', 60.0);
	for ($i = 0; $i < 5; $i++) {
		check($lock->acquire() > 0 && $lock->release(), "tls-session-caching $caching: connection $i");
		$redis->must('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
	}
	same($whole, calls_of($server, 'ping') - $pings, "tls-session-caching $caching: whole handshakes");
	same($resumes && $caching === 'no' ? 1 : 0, substr_count($server->log(), 'session id context uninitialized'), "tls-session-caching $caching: refusals");
}
done();
?>
--EXPECT--
14 checks passed
