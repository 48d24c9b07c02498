--TEST--
TLS: with allow_self_signed=1, redislock accepts homemade certificates, but none that PHP's own stream refuses
--EXTENSIONS--
redislock
openssl
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tls.inc';

$ca = new Authority();
$stranger = new Authority('a stranger');
$own = fn (string $subject, string $names = ''): Certificate
	=> $ca->homemade($subject, $names === '' ? [] : ["subjectAltName=$names"]);
$chain = $stranger->issue('IP:127.0.0.1');
file_put_contents($chain->cert, file_get_contents($stranger->file), FILE_APPEND);

// Without allow_self_signed, the extension refuses a certificate whose name ends with a dot, as a "hostname
// mismatch". With the polyfill, PHP refuses most certificates if the DSN's host ends with a dot, unless peer_name
// leaves it out.
// The certificate, the names for which it is accepted, and those for which it is refused. * is verify_peer_name=0.
$ip = '127.0.0.1';
$table = [
	'an address' => [$own('/CN=redis', "IP:$ip"), [$ip, 'redis', '*'], ['127.0.0.2', 'other']],
	'an address as the common name' => [$own("/CN=$ip"), [$ip], ['127.0.0.10', '127.0.0.2']],
	'an address as a DNS name' => [$own('/CN=redis', "DNS:$ip"), [$ip], ['127.0.0.2']],
	'a common name beside DNS names' => [$own("/CN=$ip", 'DNS:a.test,DNS:B.test'), ['a.test', 'b.TEST'], [$ip, 'test']],
	'a common name beside a URI' => [$own("/CN=$ip", 'URI:redis://a.test'), ['*'], [$ip]],
	'a common name beside SRV' => [$own("/CN=$ip", 'otherName:1.3.6.1.5.5.7.8.7;IA5:_redis.a.test'), ['*'], [$ip]],
	'two common names' => [$own("/CN=first/CN=$ip/CN=third"), ['first'], [$ip, 'third', 'first.']],
	'no name' => [$own('/O=redis'), ['*'], [$ip, 'redis']],
	'other kinds of name' => [$own('/O=redis', 'URI:a.test,email:b.test'), [], ['a.test', 'b.test']],
	'a DNS name with a final dot' => [$own('/O=redis', 'DNS:a.test.'), ['a.test'], ['a.tes', 'a.test.']],
	'a common name with a final dot' => [$own('/CN=a.test.'), ['a.test.'], ['a.test']],
	'a wildcard' => [$own('/CN=*.local'), ['a.local'], ['local', 'a.b.local', 'a.local.test']],
	'only a wildcard' => [$own('/CN=*'), ['redis'], [$ip, 'a.test']],
	'a partial wildcard' => [$own('/O=redis', 'DNS:re*is.test'), ['redis.test', 'reis.test'], ['ris.test', 'r.test']],
	'misplaced wildcards' => [$own('/CN=*.*.test', 'DNS:a.*.test'), [], ['a.b.test']],
	// The DNS name is "a.test\0.x".
	'a NUL in a name' => [$own('/O=redis', 'DER:300b8209612e74657374002e78'), ['*'], ['a.test']],
	'expired' => [$ca->homemade("/CN=$ip", fromDay: -2, toDay: -1), [], [$ip, '*']],
	'not yet valid' => [$ca->homemade("/CN=$ip", fromDay: 1), [], [$ip, '*']],
	'only for clients' => [$ca->homemade("/CN=$ip", ['extendedKeyUsage=clientAuth']), [], [$ip, '*']],
	'an unknown critical extension' => [$ca->homemade("/CN=$ip", ['1.2.3.4=critical,DER:0500']), [], [$ip, '*']],
	'our authority' => [$ca->issue("IP:$ip"), [$ip, '*'], ['127.0.0.2', 'other']],
	'our authority, expired' => [$ca->issue("IP:$ip", expired: true), [], [$ip, '*']],
	'another authority' => [$stranger->issue("IP:$ip"), [], [$ip, '*']],
	'another authority, which is sent along' => [$chain, [], [$ip, '*']],
	'another authority with the same subject' => [$stranger->issue("IP:$ip", subject: 'a stranger'), [], [$ip, '*']],
];

$server = tls_server($ca->issue("IP:$ip"), $ca, ['tls-session-caching' => 'no', 'databases' => '100']);
$redis = $server->connect();
$database = 0;
foreach ($table as $what => [$certificate, $accepted, $refused]) {
	replace_certificate($redis, $certificate);
	// Another database needs another connection, and so gets the new certificate.
	$database++;
	$ours = $phps = [];
	foreach ([...$accepted, ...$refused] as $name) {
		$options = ['allow_self_signed' => 1, 'cafile' => $ca->file] + match ($name) {
			$ip => [],
			'*' => ['verify_peer_name' => 0],
			default => ['peer_name' => $name],
		};
		$context = stream_context_create(['ssl' => $options]);
		if (@stream_socket_client("tls://$ip:$server->port", timeout: 20, context: $context)) {
			$phps[] = $name;
		}
		try {
			$client = new RedisLock\Client(tls_dsn($server, $options + ['db' => $database]), 'test:', 20.0, 20.0);
			$ours[] = $client->lock('job', 60.0)->synchronized(fn () => $name);
		} catch (RedisLock\ConnectionException) {
			continue;
		}
	}
	same([], array_diff($ours, $phps), "$what: what only redislock accepts");
	// Older releases of PHP accept a common name beside other names, and the polyfill leaves the check to PHP.
	same(on_polyfill() ? $phps : $accepted, $ours, $what);
}
done();
--EXPECT--
50 checks passed
