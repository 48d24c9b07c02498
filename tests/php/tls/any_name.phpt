--TEST--
TLS: verify_peer_name=0 accepts any name, but no other fault, and leaves nothing to a client that checks the name
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tls.inc';

$ca = new Authority();
$stranger = new Authority('a stranger');
$strict = ['cafile' => $ca->file, 'connect_timeout' => 20];
$lenient = $strict + ['verify_peer_name' => 0];
$lock = fn (RedisServer $server, array $options): bool
	=> (new RedisLock\Client(tls_dsn($server, $options), 'test:', timeout: 20.0))
		->lock('job', 60.0)->synchronized(fn () => true);
$refused = fn (RedisServer $server, array $options, string $what, string ...$words)
	=> throws(RedisLock\ConnectionException::class, fn () => $lock($server, $options), $what, ...tls_reason(...$words));

foreach (['TLSv1.2', 'TLSv1.3'] as $version) {
	$server = tls_server($ca->issue('DNS:elsewhere.example'), $ca, ['tls-protocols' => $version]);
	check($lock($server, $lenient), "$version: another name");
	// An idle connection and a session to resume are both there now.
	$refused($server, $strict, "$version: a client that checks the name", 'mismatch', 'verify_peer_name=0');
	check($lock($server, $lenient), "$version: another name again");
}
$refused(tls_server($stranger->issue('IP:127.0.0.1'), $ca), $lenient, 'another authority', 'issuer', 'set cafile');
$expired = tls_server($ca->issue('IP:127.0.0.1', expired: true), $ca);
$refused($expired, $lenient, 'an expired certificate', 'expired', 'Renew');
done();
--EXPECT--
8 checks passed
