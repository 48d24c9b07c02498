<?php

/*
 * Each kind of call gives the right result or throws if a reply is cut, stalls or comes twice. The next call works.
 *
 * The arguments are PREDIS or PHPREDIS, and the autoloaders.
 */
declare(strict_types=1);

require __DIR__ . '/../../../tests/php/include/process.inc';

/** Breaks the reply to the next command that contains the text in the file "order". */
const RELAY = <<<'PHP'
	chdir($argument[0]);
	$listener = stream_socket_server('unix://relay.sock');
	tell(true);
	for ($links = [], $none = null;;) {
		$ready = [$listener, ...array_column($links, 'client'), ...array_column($links, 'redis')];
		stream_select($ready, $none, $none, 60) ?: exit;
		if (in_array($listener, $ready, true)) {
			$redis = stream_socket_client("unix://$argument[1]");
			$links[] = (object) ['client' => stream_socket_accept($listener), 'redis' => $redis, 'late' => ''];
		}
		foreach ($links as $i => $link) {
			$isOpen = true;
			if (in_array($link->client, $ready, true)) {
				$command = (string) @stream_socket_recvfrom($link->client, 1 << 20);
				$isOpen = $command !== '' && fwrite($link->redis, $command);
				[$text, $fault, $keep] = json_decode((string) @file_get_contents('order')) ?? ['', null, 0];
				$link->fault = $fault !== null && str_contains($command, $text) && unlink('order') ? $fault : null;
				$link->keep = $keep;
			} elseif (in_array($link->redis, $ready, true)) {
				$reply = (string) stream_socket_recvfrom($link->redis, 1 << 20);
				$keep = min($link->keep < 0 ? strlen($reply) + $link->keep : $link->keep, strlen($reply) - 1);
				@fwrite($link->client, $link->late . match ($link->fault) {
					'twice' => $reply . $reply,
					'cut', 'stall' => substr($reply, 0, $keep),
					default => $reply,
				});
				$link->late = match ($link->fault) {
					'late' => $reply,
					'stall' => substr($reply, $keep),
					default => '',
				};
				$isOpen = $reply !== '' && $link->fault !== 'cut';
			}
			if (!$isOpen) {
				fclose($link->client);
				fclose($link->redis);
				unset($links[$i]);
			}
		}
	}
	PHP;

const CALLS = <<<'PHP'
	[$autoloaders, $folder, $socket] = $argument;
	array_map(fn (string $file) => require $file, $autoloaders);
	set_error_handler(fn (int $level, string $text) => error_reporting() & $level & ~E_DEPRECATED ? exit($text) : true);
	$direct = new RedisLock\Client("unix://$socket", 'test:', timeout: 30.0);
	$theirs = $direct->lock('theirs', 600.0);
	$theirs->acquire();
	while ([$name, $kind, $call, $order] = hear()) {
		$timeout = in_array($order[1], ['cut', 'stall'], true) && $order[0] !== 'BLPOP' ? 0.02 : 30.0;
		$client = new RedisLock\Client("unix://$folder/relay.sock", 'test:', timeout: $timeout);
		$make = fn (RedisLock\Client $client) => $kind === 'semaphore'
			? $client->semaphore($name, 1, 600.0, autoRelease: false)
			: $client->lock($name, 600.0, autoRelease: false);
		$take = fn (object $lock, float $wait = 0.0) => $kind === 'shared'
			? $lock->acquireRead($wait)
			: $lock->acquire($wait);
		$seen = fn (): array => $direct->inspect($name);
		$lock = $make($client);
		$holder = $make($direct);
		// With the short timeout, a busy machine can fail a call whose reply is whole.
		$patiently = function (Closure $step): mixed {
			for ($try = 1;; $try++) {
				try {
					return $step();
				} catch (RedisLock\FailureException $failure) {
					$try < 200 ?: throw $failure;
				}
			}
		};
		match ($call) {
			'renew', 'release' => $patiently(fn () => $take($lock, 30.0)),
			'attach', 'inspect', 'forceRelease' => $take($holder),
			'wait' => $holder->acquire(),
			default => null,
		};
		file_put_contents("$folder/order.new", json_encode($order));
		rename("$folder/order.new", "$folder/order");
		try {
			$isRight = match ($call) {
				'acquire' => $take($lock) === $seen()['fence'] && $seen()['held'],
				'wait' => $take($lock, 30.0) === $seen()['fence'] && $seen()['held'],
				'chosen' => $lock->acquire(0.0, 'owner') === $seen()['fence'],
				'set' => ($lock = $client->locks([$name, "$name:2"], 600.0))->acquire()[$name] === $seen()['fence'],
				'renew' => $lock->renew(6000.0) && $lock->remaining() > 5000.0,
				'release' => $lock->release() && !$seen()['held'],
				'attach' => $lock->attach($holder->token()) === $seen()['fence'] && $lock->remaining() > 500.0,
				'inspect' => $client->inspect($name)['fence'] === $holder->fence(),
				'forceRelease' => $client->forceRelease($name) && !$seen()['held'],
				'refused' => $client->lock('list')->acquire() && false,
			};
		} catch (RedisLock\FailureException | RedisLock\LostException) {
			$isRight = true;
		}
		$wasBroken = !@unlink("$folder/order");
		$other = $client->lock('theirs');
		tell([
			$isRight,
			$wasBroken || $timeout < 1.0,
			$timeout < 1.0 ? $patiently($other->acquire(...)) : $other->acquire(),
			$patiently(fn () => $client->inspect('theirs')['token']) === $theirs->token(),
		]);
	}
	PHP;

$server = RedisServer::start();
$redis = $server->connect();
$redis->must('RPUSH', 'test:list', 'no lock');
$relay = new Worker(RELAY, [$server->dir, $server->socket]);
$relay->hear();
putenv('TEST_PHP_EXTRA_ARGS=' . getenv("TEST_$argv[1]"));
$worker = new Worker(CALLS, [array_slice($argv, 2), $server->dir, $server->socket]);

$client = new RedisLock\Client($server->dsn(), 'test:', timeout: 30.0);
$try = function (string $kind, string $call, array $order) use ($worker, $redis, $client): void {
	$name = bin2hex(random_bytes(8));
	$worker->tell([$name, $kind, $call, $order]);
	if ($call === 'wait') {
		$isBlocked = fn () => $redis->info('clients')['blocked_clients'] > 0 && $client->inspect($name)['waiters'];
		wait_until(fn () => $worker->hasSpoken() || $isBlocked(), 'the worker waits', every: 0.002);
		$client->forceRelease($name);
	}
	same([true, true, null, true], $worker->hear(), "$kind $call: " . implode(' ', $order));
};

$calls = ['acquire', 'renew', 'release', 'attach', 'inspect', 'forceRelease'];
$kinds = ['exclusive' => [...$calls, 'chosen', 'set', 'refused'], 'shared' => $calls, 'semaphore' => $calls];
foreach ($kinds as $kind => $calls) {
	foreach ($calls as $call) {
		// The first round breaks the NOSCRIPT, and the second one the script's own reply.
		foreach ([['late', 0], ['twice', 0], ['cut', 2], ['stall', -6]] as $fault) {
			$redis->must('SCRIPT', 'FLUSH');
			$try($kind, $call, ['EVALSHA', ...$fault]);
			$try($kind, $call, ['EVALSHA', ...$fault]);
		}
	}
	// A notification's first string begins after 9 bytes.
	foreach ([['late', 0], ['twice', 0], ['cut', 9], ['cut', -6]] as $fault) {
		$try($kind, 'wait', ['EVALSHA', ...$fault]);
		$try($kind, 'wait', ['BLPOP', ...$fault]);
	}
}
$try('exclusive', 'wait', ['BLPOP', 'stall', 2]);
for ($keep = 1; $keep <= 30; $keep++) {
	foreach (['cut', 'stall'] as $fault) {
		$try('exclusive', 'acquire', ['EVALSHA', $fault, $keep]);
	}
}
$worker->tell(null);
same(['output' => '', 'status' => 0], $worker->end(), 'there is no warning');
done();
exit(Checks::$failed > 0 ? 1 : 0);
