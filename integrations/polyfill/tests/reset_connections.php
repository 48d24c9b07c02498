<?php

/*
 * A TLS connection is reset in place of each of its replies. That must raise no warning, which Laravel would turn into
 * an exception that nobody expects, and it must not leave the lock held.
 *
 * The arguments are PREDIS or PHPREDIS, and the autoloaders.
 */
declare(strict_types=1);

require __DIR__ . '/../../../tests/php/tls/tls.inc';

$authority = new Authority();
$server = tls_server($authority->issue('IP:127.0.0.1'), $authority, ['requirepass' => 'secret']);
$redis = new RespConnection("unix://$server->socket");
$redis->must('AUTH', 'secret');
$redis->must('SELECT', 3);

// The relay cannot read the encrypted bytes, so it counts the server's turns to speak.
const RELAY = <<<'PHP'
	[$serverPort, $turnsLeft] = $argument;
	$listener = stream_socket_server('tcp://127.0.0.1:0');
	tell(stream_socket_get_name($listener, false));
	while ($client = stream_socket_accept($listener, 60)) {
		$redis = stream_socket_client("tcp://127.0.0.1:$serverPort");
		for ($previous = $client;; $previous = $from) {
			$ready = [$client, $redis];
			stream_select($ready, $none, $none, 60);
			$from = reset($ready);
			$bytes = (string) stream_socket_recvfrom($from, 65536);
			if ($bytes === '') {
				break;
			}
			if ($from === $redis && $previous === $client && --$turnsLeft === 0) {
				tell('reset');
				// Let the client begin to read. phpredis would otherwise reconnect, and wait for its whole timeout.
				usleep(100_000);
				$socket = socket_import_stream($client);
				socket_set_option($socket, SOL_SOCKET, SO_LINGER, ['l_onoff' => 1, 'l_linger' => 0]);
				break;
			}
			@fwrite($from === $redis ? $client : $redis, $bytes);
		}
		fclose($client);
		fclose($redis);
	}
	PHP;

const JOB = <<<'PHP'
	[$autoloaders, $dsn] = $argument;
	array_map(fn (string $file) => require $file, $autoloaders);
	set_error_handler(fn (int $level, string $text) => error_reporting() & $level & ~E_DEPRECATED ? exit($text) : true);
	$lock = (new RedisLock\Client($dsn, connectTimeout: 30.0, timeout: 10.0, retryFor: 30.0))->lock('job', 600.0);
	echo json_encode([$lock->acquire(30.0) > 0, $lock->renew(), $lock->release()]);
	PHP;

putenv('TEST_PHP_EXTRA_ARGS=' . getenv("TEST_$argv[1]"));
$turn = 0;
do {
	$turn++;
	$relay = new Worker(RELAY, [$server->port, $turn]);
	$dsn = "rediss://:secret@{$relay->hear()}/3?cafile=$authority->file";
	$job = new Worker(JOB, [array_slice($argv, 2), $dsn]);
	same(['output' => '[true,true,true]', 'status' => 0], $job->end(), "a reset in turn $turn");
	same(0, $redis->must('DEL', 'redislock:job'), "the lock is free after a reset in turn $turn");
} while ($relay->hasSpoken());
check($turn > 6, 'the resets have reached the handshake, AUTH, SELECT and the three calls', turns: $turn);
done();
exit(Checks::$failed > 0 ? 1 : 0);
