<?php

/* The manual's blocks for Redis, on servers with stock files. Blocks::SCENES says what the arguments are. */

declare(strict_types=1);

/** Replaces the manual's hosts, in the order in which it names them. @param list<RedisServer> $servers */
function with_servers(string $ini, array $servers, string $host = '127.0.0.2'): string
{
	$address = function () use (&$servers, $host): string {
		return "$host:" . array_shift($servers)->port;
	};
	$password = rawurlencode(Stock::PASSWORD);
	$ini = strtr($ini, [':PASSWORD@' => ":$password@", 'user:password@' => "default:$password@"]);
	$ini = preg_replace_callback('~(?<=@|//|seed=)[\w.-]+(:\d+)?(?=[/?&,"])~', $address, $ini, count: $count);
	return $count > 0 ? $ini : throw new RuntimeException("no server in: $ini");
}

/** Leaves a lock held, and returns its key. */
function hold_lock(Machine $machine, string $name): string
{
	$machine->run("php -r '(new RedisLock(\"$name\", 120.0, autoRelease: false))->acquire(30.0) ?? exit(1);'");
	return "redislock:$name";
}

function await_replica(RedisServer $replica, string $what): void
{
	$isLinked = fn () => ($replica->connect()->info('replication')['master_link_status'] ?? '') === 'up';
	wait_until($isLinked, $what, 90.0, 0.1);
}

function new_server(string $conf, string $ini, string $doctor): void
{
	$server = Stock::redis($conf);
	$machine = new Machine();
	$machine->configure(with_servers($ini, [$server]));
	$machine->run(trim($doctor) . ' --strict');
	$stranger = new RespConnection("tcp://127.0.0.2:$server->port");
	check($stranger->command('GET', 'a') instanceof RespError, 'a new server asks for its password');

	$key = hold_lock($machine, 'report');
	$replica = Stock::redis("$conf\nreplicaof 127.0.0.2 $server->port");
	await_replica($replica, 'a replica with the same lines follows its master');
	same(1, $replica->connect()->must('EXISTS', $key), 'the replica has the lock');
	// Without a snapshot, only the append-only file can bring the lock back.
	$server->kill();
	@unlink("$server->dir/dump.rdb");
	$server->boot();
	wait_until(fn () => $server->connect()->command('PING') === 'PONG', 'the server has loaded its data');
	same(1, $server->connect()->must('EXISTS', $key), 'a new server keeps the lock in a crash');
}

function server_with_data(string $commands, string $info, string $user): void
{
	$server = Stock::redis();
	$server->connect()->must('RPUSH', 'queue', 'job');
	$machine = new Machine();
	$cli = "redis-cli() { command redis-cli -e -s $server->socket \"\$@\"; }\n";
	$machine->run($cli . $commands);
	$shown = fn () => preg_split('/\s+/', $machine->run($cli . 'redis-cli INFO persistence'));
	wait_until(fn () => array_diff(explode("\n", trim($info)), $shown()) === [], 'INFO shows the values', every: 0.1);
	$server->connect()->must('CONFIG', 'REWRITE');

	// The steps of "Adding a password". The rewrite has added the line "user default" of which they warn.
	$user = str_replace('PASSWORD', Stock::PASSWORD, trim($user));
	$machine->run($cli . 'redis-cli <<<' . escapeshellarg($user));
	$server->addToFile(str_replace('ACL SETUSER', 'user', $user));
	$server->connect()->must('CONFIG', 'SET', 'requirepass', 'other');
	$server->addToFile('requirepass other');
	$file = "$server->dir/redis.conf";
	file_put_contents($file, Stock::change(file_get_contents($file), ['^user default .*' => '']));
	$server->restart();

	$redis = $server->connect();
	check($redis->command('GET', 'a') instanceof RespError, 'after a restart, the server asks for a password');
	$redis->must('AUTH', 'app', Stock::PASSWORD);
	wait_until(fn () => $redis->command('PING') === 'PONG', 'the server has loaded its data');
	same(['job'], $redis->must('LRANGE', 'queue', 0, -1), 'a server keeps its data');
	same(['appendonly', 'yes'], $redis->must('CONFIG', 'GET', 'appendonly'), 'and its append-only file');
}

function stock_sentinels(string $conf, string $downAfter, string $login, string $ini): void
{
	$master = Stock::redis($conf);
	$replicas = array_map(fn () => Stock::redis("$conf\nreplicaof 127.0.0.2 $master->port"), [1, 2]);
	foreach ($replicas as $replica) {
		await_replica($replica, 'a replica follows its master');
	}
	$replaced = '^sentinel down-after-milliseconds .*';
	check(str_contains($downAfter, 'Replace'), "the reader is told to replace the stock file's line");
	$start = fn (array $changes) => Stock::sentinel($master, $changes, $login);
	$sentinels = [$start([$replaced => $downAfter]), $start([$replaced => $downAfter]), $start([])];
	// The third sentinel already runs, so it gets the command instead.
	$sentinels[2]->connect()->must('SENTINEL', 'SET', 'mymaster', 'down-after-milliseconds', 5000);
	$sentinels[2]->restart();
	$view = fn (RedisServer $sentinel) =>
		array_column(array_chunk($sentinel->connect()->must('SENTINEL', 'MASTER', 'mymaster'), 2), 1, 0);
	foreach ($sentinels as $sentinel) {
		same('5000', $view($sentinel)['down-after-milliseconds'], 'the time after which a sentinel fails over');
		$knowsAll = fn () => [$view($sentinel)['num-slaves'], $view($sentinel)['num-other-sentinels']] === ['2', '2'];
		wait_until($knowsAll, 'a sentinel has logged in, and found the others', 60.0, 0.1);
		// After a split vote, the stock file would only let the sentinels try again six minutes later.
		$sentinel->connect()->must('SENTINEL', 'SET', 'mymaster', 'failover-timeout', 10_000);
	}
	$machine = new Machine();
	$machine->configure(with_servers($ini, $sentinels, '127.0.0.1'));
	$machine->run('redislock doctor --ttl 30');
	$key = hold_lock($machine, 'report');
	wait_until(fn () => is_replicated($master->connect()), 'the replicas have the lock');

	$master->kill();
	wait_until(fn () => (int) $view($sentinels[0])['port'] !== $master->port, 'the sentinels fail over', 120.0, 0.1);
	hold_lock($machine, 'next');
	$master->boot();
	await_replica($master, 'the old master follows the new one');
	same(2, $master->connect()->must('EXISTS', $key, 'redislock:next'), 'the locks from before and after a failover');
}

function stock_cluster(string $conf, string $timeout, string $ini, string $confirmedIni): void
{
	$start = fn () => Stock::redis("$conf\ncluster-enabled yes\ncluster-port " . free_port() . "\n$timeout");
	$nodes = array_map($start, range(1, 6));
	$addresses = array_map(fn (RedisServer $node) => "127.0.0.1:$node->port", $nodes);
	$machine = new Machine();
	$cli = 'REDISCLI_AUTH=' . Stock::PASSWORD . ' redis-cli';
	$machine->run("$cli --cluster create " . implode(' ', $addresses) . ' --cluster-replicas 1 --cluster-yes');
	foreach (array_slice($nodes, 3) as $replica) {
		await_replica($replica, "a cluster's replica follows its master");
	}
	foreach ($nodes as $node) {
		$redis = $node->connect();
		same('5000', $redis->must('CONFIG', 'GET', 'cluster-node-timeout')[1], "a node's timeout");
		$isReady = fn () => str_contains($redis->must('CLUSTER', 'INFO'), 'state:ok') && is_replicated($redis);
		wait_until($isReady, 'the cluster is ready');
	}
	$machine->configure(with_servers($ini, $nodes));
	$machine->run('redislock doctor --ttl 30');
	hold_lock($machine, 'report');
	$machine->configure(with_servers(str_replace('redis://', 'redis://:PASSWORD@', $confirmedIni), $nodes));
	hold_lock($machine, 'confirmed');

	$nodes[0]->connect()->must('CLUSTER', 'SETSLOT', 0, 'MIGRATING', $nodes[1]->connect()->must('CLUSTER', 'MYID'));
	$machine->run("$cli --cluster fix $addresses[2]; $cli --cluster check $addresses[2]");
	$held = $machine->run('redislock ls --held');
	check(str_contains($held, 'report') && str_contains($held, 'confirmed'), 'the locks of a cluster', $held);
}

function stock_quorum(string $ini): void
{
	$nodes = [Stock::redis(), Stock::redis(), Stock::redis()];
	$machine = new Machine();
	$machine->configure(with_servers($ini, $nodes, '127.0.0.1'));
	$machine->run('redislock quorum-init --yes');
	hold_lock($machine, 'report');
	$nodes[0]->restart();
	$machine->run('redislock inspect report');
	$report = $machine->run('redislock doctor || true');
	check(str_contains($report, 'node-sits-out'), 'doctor names a restarted node', $report);
	$held = $machine->run('redislock ls --held');
	check(str_contains($held, '2/3'), 'ls shows a lock that one node lacks', $held);
}
