--TEST--
TLS: a server that wants a certificate of its client
--EXTENSIONS--
redislock
posix
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tls.inc';

$ca = new Authority();
$other = new Authority('another authority');
$ours = $ca->issue('DNS:worker');
$foreign = $other->issue('DNS:worker');
$expired = $ca->issue('DNS:worker', expired: true);
$trust = ['cafile' => $ca->file, 'connect_timeout' => 20];
$certificate = $ca->issue('IP:127.0.0.1');
// With TLS 1.3, the polyfill only learns of the refusal after it has sent its command, and PHP does not tell it why.
$refusal = on_polyfill() ? RedisLock\FailureException::class : RedisLock\ConnectionException::class;
foreach (['TLSv1.2', 'TLSv1.3', 'TLSv1.2 TLSv1.3'] as $versions) {
	$server = tls_server($certificate, $ca, ['tls-auth-clients' => 'yes', 'tls-protocols' => $versions]);
	$client = fn (array $options) => new RedisLock\Client(tls_dsn($server, $options + $trust), 'test:');

	$lock = $client($ours->options())->lock('job');
	check($lock->acquire() > 0, "$versions: with the right one");
	same([true, true], [$lock->renew(), $lock->release()], "$versions: and on");
	$before = $server->connect()->must('GET', '{test:job}:redislock:fence');

	$bad = [
		'without one' => [[], ['requires a client certificate', 'cert and key']],
		'one of another authority' => [$foreign->options(), ['unknown ca']],
		'an expired one' => [$expired->options(), ['certificate expired']],
	];
	foreach ($bad as $what => [$options, $words]) {
		$words = on_polyfill() ? [] : $words;
		// Nothing was sent, so nothing is uncertain: also not with a client's own token, which is never sent twice.
		throws($refusal, fn () => $client($options)->lock('job')->acquire(), "$versions: $what: acquire", ...$words);
		throws($refusal, fn () => $client($options)->lock('job')->acquire(token: 'my own'), "$versions: $what: acquire with a token", ...$words);
		throws($refusal, fn () => $client($options)->release('job', 'token'), "$versions: $what: release", ...$words);
		throws($refusal, fn () => $client($options + ['db' => 3])->inspect('job'), "$versions: $what: with a database to select", ...$words);
	}
	same($before, $server->connect()->must('GET', '{test:job}:redislock:fence'), "$versions: nobody got the lock");
}

// What a user may not do is not what the log-in needs.
$server = tls_server($certificate, $ca, ['tls-auth-clients' => 'yes']);
$server->connect()->must('ACL', 'SETUSER', 'default', '-ping', '-select', '-info');
$lock = (new RedisLock\Client(tls_dsn($server, $ours->options() + $trust), 'test:'))->lock('job');
check($lock->acquire() > 0, 'without the right to PING');
same(true, $lock->release(), 'and on');

// A server that takes one and does not insist.
$server = tls_server($certificate, $ca, ['tls-auth-clients' => 'optional']);
$lock = (new RedisLock\Client(tls_dsn($server, $trust), 'test:', timeout: 20.0))->lock('a', 60.0);
check($lock->acquire() > 0, 'optional: without one');
$server->restart();
same(false, $lock->renew(), 'optional: a session that ends was not refused, so it is opened anew');
$server->kill();
$thrown = throws($refusal, fn () => $lock->acquire(), 'optional: a server that is gone');
check(!str_contains((string) $thrown?->getMessage(), 'certificate'), 'optional: and has not refused a certificate', thrown: $thrown);
$server->boot();
check(acquire_briefly((new RedisLock\Client(tls_dsn($server, $trust + $ours->options()), 'test:'))->lock('b')) > 0, 'optional: with one');
throws(
	$refusal,
	fn () => (new RedisLock\Client(tls_dsn($server, $trust + $foreign->options()), 'test:'))->lock('c')->acquire(),
	'optional: with one of another authority',
);

// The polyfill leaves the files to PHP, which does not check them first.
if (on_polyfill()) {
	done();
	exit;
}

// Files that cannot be used. Nobody is asked for a pass phrase and no pipe is read, which would hang.
$protected = $ca->protect($ours, 'pass-phrase');
$pipe = "$ours->key.pipe";
posix_mkfifo($pipe, 0600);
$files = [
	'no such certificate' => [['cert' => "$ours->cert.none", 'key' => $ours->key], ['cert "', "$ours->cert.none", 'No such file']],
	'no such key' => [['cert' => $ours->cert, 'key' => "$ours->key.none"], ['key "', "$ours->key.none", 'No such file']],
	'a key that is not that of the certificate' => [['cert' => $ours->cert, 'key' => $foreign->key], ['key "', $foreign->key, 'mismatch']],
	'a key where the certificate should be' => [['cert' => $ours->key, 'key' => $ours->key], ['cert "', $ours->key]],
	'a certificate where the key should be' => [['cert' => $ours->cert, 'key' => $ours->cert], ['key "', $ours->cert]],
	'a key with a pass phrase' => [$protected->options(), ['key "', $protected->key, 'passphrase']],
	'a folder' => [['cert' => '/', 'key' => '/'], ['cert "/"', 'regular file']],
	'a certificate that is a pipe' => [['cert' => $pipe, 'key' => $ours->key], ["cert \"$pipe\"", 'regular file']],
	'a key that is a pipe' => [['cert' => $ours->cert, 'key' => $pipe], ["key \"$pipe\"", 'regular file']],
	'an authority that is a pipe' => [['cafile' => $pipe], ["cafile \"$pipe\"", 'regular file']],
];
foreach ($files as $what => [$options, $words]) {
	throws(RedisLock\ConnectionException::class, fn () => (new RedisLock\Client(tls_dsn($server, $options + $trust)))->lock('job')->acquire(), $what, 'could not set up TLS', ...$words);
}
foreach (['cert' => $ours->cert, 'key' => $ours->key] as $name => $file) {
	throws(ValueError::class, fn () => new RedisLock\Client(tls_dsn($server, [$name => $file])), "$name alone", 'cert and key must be used together');
}
check(!function_exists('openssl_error_string') || openssl_error_string() === false, 'no error is left for the application to find');
done();
?>
--EXPECTREGEX--
(66|polyfill: 53) checks passed
