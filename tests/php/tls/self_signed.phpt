--TEST--
TLS: allow_self_signed=1 leaves neither a connection nor a session to a strict client, and checks each new certificate
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tls.inc';

$ca = new Authority();
$strict = ['cafile' => $ca->file, 'connect_timeout' => 20];
$lenient = $strict + ['allow_self_signed' => 1];
$client = fn (RedisServer $server, array $options): RedisLock\Client
	=> new RedisLock\Client(tls_dsn($server, $options), 'test:', timeout: 20.0);
$lock = fn (RedisLock\Client $client): bool => $client->lock('job', 60.0)->synchronized(fn () => true);
$refused = fn (RedisLock\Client $client, string $what, string ...$words)
	=> throws(RedisLock\ConnectionException::class, fn () => $lock($client), $what, ...tls_reason(...$words));

foreach (['TLSv1.2', 'TLSv1.3'] as $version) {
	$server = tls_server($ca->homemade('/CN=127.0.0.1'), $ca, ['tls-protocols' => $version]);
	check($lock($worker = $client($server, $lenient)), "$version: its own signature");
	// An idle connection and a session to resume are both there now.
	$refused($client($server, $strict), "$version: a strict client", 'self-signed');
	$refused($client($server, $strict + ['verify_peer_name' => 0]), "$version: one for any name", 'self-signed');
	check($lock($worker), "$version: its own signature again");

	replace_certificate($redis = $server->connect(), $ca->homemade('/CN=elsewhere.example'));
	$redis->must('CLIENT', 'KILL', 'TYPE', 'normal');
	check($lock($client($server, $lenient + ['verify_peer_name' => 0])), "$version: another name, unchecked");
	// The polyfill only notices the closed connection after it has sent its command.
	throws(RedisLock\FailureException::class, fn () => $lock($worker), "$version: the worker's next connection");
	$refused($worker, "$version: another name", 'mismatch', 'verify_peer_name=0');
}
done();
--EXPECT--
14 checks passed
