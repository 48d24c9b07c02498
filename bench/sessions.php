<?php
/* Bursts of requests on one session under PHP-FPM, with each way to lock it. */
declare(strict_types=1);

require_once __DIR__ . '/../tests/php/faults/fpm.inc';

const SESSION_BURST = 30;

/** @return array<string, array<string, mixed>> the query of session_page.php for each row */
function session_handlers(RedisServer $server): array
{
	$files = ['session.save_path' => $server->dir, 'session.gc_probability' => 0];
	$ours = ['redislock.servers' => $server->tcpDsn()];
	if (!extension_loaded('redis')) {
		return ['files' => ['ini' => $files], 'redislock around files' => ['ini' => $ours + $files, 'verify' => 1]];
	}
	$redis = [
		'session.save_handler' => 'redis',
		'session.save_path' => "tcp://127.0.0.1:$server->port?persistent=1",
		'redis.pconnect.echo_check_liveness' => 0,
	];
	$locking = $redis + ['redis.session.locking_enabled' => 1];
	$tuned = $locking + ['redis.session.lock_wait_time' => 2000, 'redis.session.lock_retries' => -1];
	return [
		'files' => ['ini' => $files],
		'phpredis, no locking (its default)' => ['ini' => $redis],
		'phpredis, locking at its defaults' => ['ini' => $locking],
		'phpredis, locking tuned' => ['ini' => $tuned],
		'redislock' => ['ini' => $ours + $redis, 'verify' => 1],
		'redislock, strict mode' => ['ini' => $ours + $redis + ['session.use_strict_mode' => 1], 'verify' => 1],
		'redislock, `verify: false`' => ['ini' => $ours + $redis, 'verify' => 0],
	];
}

/**
 * @param array<string, mixed> $query
 * @return array{seconds: list<float>, refused: int, lost: int, commands: int}
 */
function session_burst(Fpm $fpm, array $query, ?RedisServer $monitored = null): array
{
	preg_match('/PHPSESSID=[^;]+/', $fpm->response($fpm->send($query))[0] ?? '', $found);
	$cookie = ['HTTP_COOKIE' => $found[0] ?? throw new RuntimeException('no session: ' . $fpm->log())];
	$monitor = $monitored?->connect();
	$monitor?->must('MONITOR');

	$open = [];
	$began = [];
	$seconds = [];
	for ($i = 0; $i < SESSION_BURST; $i++) {
		$began[] = hrtime(true);
		$open[] = $fpm->send($query, $cookie);
	}
	$saved = 0;
	while ($ready = $open) {
		$none = null;
		if (!stream_select($ready, $none, $none, 120)) {
			throw new RuntimeException('no response');
		}
		foreach ($ready as $i => $request) {
			$saved += (int) is_numeric($fpm->answer($request));
			$seconds[] = (hrtime(true) - $began[$i]) / 1e9;
			fclose($request);
			unset($open[$i]);
		}
	}

	$commands = 0;
	$monitored?->connect()->must('ECHO', 'end of the burst');
	while ($monitor !== null && !str_contains($line = $monitor->read(), 'end of the burst')) {
		$commands += (int) !str_contains($line, ' lua] ');
	}
	$monitor?->close();
	// The first request and this one have counted too.
	$lost = $saved + 2 - (int) $fpm->answer($fpm->send($query, $cookie));
	return ['seconds' => $seconds, 'refused' => SESSION_BURST - $saved, 'lost' => $lost, 'commands' => $commands];
}

function measure_sessions(int $rounds): void
{
	$server = RedisServer::start(tcp: true);
	$options = (string) getenv('TEST_PHP_EXTRA_ARGS');
	$opcache = is_file(PHP_EXTENSION_DIR . '/opcache.so') ? '-d zend_extension=opcache' : '';
	putenv("TEST_PHP_EXTRA_ARGS=$options $opcache -d opcache.file_update_protection=0");
	$page = 'require ' . var_export(__DIR__ . '/session_page.php', true) . ';';
	$fpm = new Fpm($page, ['pm.max_children' => (string) SESSION_BURST]);
	putenv("TEST_PHP_EXTRA_ARGS=$options");

	$handlers = session_handlers($server);
	$bursts = [];
	// The first round opens the connections.
	for ($round = 0; $round <= $rounds; $round++) {
		$names = array_keys($handlers);
		shuffle($names);
		foreach ($names as $name) {
			$bursts[$name][$round] = session_burst($fpm, $handlers[$name]);
			unset($bursts[$name][0]);
		}
	}
	$times = static fn (string $name, float $percent): array => array_map(
		static fn (array $seconds): float => percentile($seconds ?: [NAN], $percent),
		array_column($bursts[$name] ?? [], 'seconds'),
	);
	$total = SESSION_BURST * $rounds;
	$rows = [['handler', 'p50', 'p99', 'commands a request', "refused of $total", 'lost silently']];
	foreach ($handlers as $name => $query) {
		$rows[] = [
			$name,
			sprintf('%.0f ms', 1e3 * percentile($times($name, 50) ?: [NAN])),
			sprintf('%.0f ms', 1e3 * percentile($times($name, 99) ?: [NAN])),
			// In a burst of its own, because MONITOR slows the server.
			sprintf('%.1f', session_burst($fpm, $query, $server)['commands'] / SESSION_BURST),
			(string) array_sum(array_column($bursts[$name] ?? [], 'refused')),
			(string) array_sum(array_column($bursts[$name] ?? [], 'lost')),
		];
	}
	table($rows);
}
