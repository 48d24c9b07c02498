<?php

/*
 * The polyfill connects through Predis, and fails to, in the same way on a host that has disabled a function which
 * Predis 3.9 calls for its sockets.
 *
 * The arguments are the autoloaders of the polyfill and of Predis.
 */
declare(strict_types=1);

require __DIR__ . '/../../../tests/php/tls/tls.inc';

const JOB = <<<'PHP'
	[$ours, $predis] = array_map(fn (string $file) => require $file, $argument);
	if ($ours !== $predis) {
		// Otherwise, Predis 3 would supply whatever Predis 2 lacks.
		$ours->setPsr4('Predis\\', []);
	}
	// Predis 3.9 keeps its warnings even from a handler that ignores @, and the polyfill must not undo that.
	if (!get_cfg_var('disable_functions') && version_compare(Predis\Client::VERSION, '3.9') > 0) {
		set_error_handler(fn (int $level, string $text) => throw new ErrorException($text), E_WARNING);
	}
	while ([$dsn, $connectTimeout, $timeout] = hear()) {
		try {
			$client = new RedisLock\Client($dsn, connectTimeout: $connectTimeout, timeout: $timeout, retryFor: 0.0);
			$lock = $client->lock('job', 600.0);
			tell([$lock->acquire() > 0, $lock->renew(), $lock->release()]);
		} catch (RedisLock\FailureException $problem) {
			tell([$problem::class, $problem->timedOut, $problem->getMessage()]);
		}
	}
	PHP;

$authority = new Authority();
$stranger = new Authority('a stranger');
$certificate = $authority->issue('IP:127.0.0.1');
$plain = RedisServer::start(['requirepass' => 'secret'], tcp: true);
$secure = tls_server($certificate, $authority, ['tls-auth-clients' => 'yes']);
$stopped = tls_server($certificate, $authority);
$stopped->signal('STOP');
$trusted = ['cafile' => $authority->file] + $certificate->options();

$reachable = [
	'a Unix socket' => $plain->dsn(':secret'),
	'TCP' => $plain->tcpDsn(':secret', '/3'),
	'TLS with a client certificate' => tls_dsn($secure, $trusted),
];
if (@stream_socket_server('tcp://[::1]:0')) {
	$reachable['an IPv6 address'] = "redis://:secret@[::ffff:127.0.0.1]:$plain->port";
}
$unreachable = [
	'a closed port' => ['redis://127.0.0.1:' . free_port(), 'refused'],
	'a missing socket' => ["unix://$plain->dir/missing.sock", 'No such file'],
	'an unknown authority' => [tls_dsn($secure, ['cafile' => $stranger->file] + $trusted), 'TLS'],
	'the certificate of another host' => [tls_dsn($secure, ['peer_name' => 'redis.example'] + $trusted), 'TLS'],
];
$silent = [
	'a reply' => [[$stopped->dsn(), 600.0, 0.05], RedisLock\UncertainException::class],
	'a handshake' => [[tls_dsn($stopped, $trusted), 0.05, 600.0], RedisLock\ConnectionException::class],
];

putenv('TEST_PHP_EXTRA_ARGS=' . getenv('TEST_PREDIS'));
foreach (['', 'set_error_handler', 'restore_error_handler', 'ini_get'] as $disabled) {
	$host = $disabled === '' ? 'with all functions' : "without $disabled";
	// With PHP's own timeout, the stopped server would never be given up.
	$job = new Worker(JOB, array_slice($argv, 1), ['disable_functions' => $disabled, 'default_socket_timeout' => '-1']);
	foreach ($reachable as $what => $dsn) {
		same([true, true, true], $job->ask([$dsn, 30.0, 30.0]), "$host, a lock works over $what");
	}
	foreach ($unreachable as $what => [$dsn, $cause]) {
		[$class, $timedOut, $message] = $job->ask([$dsn, 30.0, 30.0]);
		same([RedisLock\ConnectionException::class, false], [$class, $timedOut], "$host, $what is no connection");
		check(str_contains((string) $message, $cause), "$host, the message for $what names the cause", $message);
	}
	foreach ($silent as $what => [$request, $class]) {
		$job->tell($request);
		wait_until($job->hasSpoken(...), "$host, the call gives up on $what");
		same([$class, true], array_slice($job->hear(), 0, 2), "$host, $what times out");
	}
	$job->tell(null);
	same(['output' => '', 'status' => 0], $job->end(), "$host, there is no warning");
}
done();
exit(Checks::$failed > 0 ? 1 : 0);
