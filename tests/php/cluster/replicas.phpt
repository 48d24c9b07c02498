--TEST--
With replicas=1 a lock counts when a replica has it: none is lost with the machine of the master
--DESCRIPTION--
TEST_ROUNDS can be set: how many machines are lost.
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

$master = RedisServer::start(['repl-diskless-sync-delay' => '0'], tcp: true);
$replicaOf = fn (int $port): RedisServer => RedisServer::start(['replicaof' => ['127.0.0.1', (string) $port]], tcp: true);
$hears = fn (RedisServer $master, RedisServer $replica) => wait_until(
	fn () => is_replicated($replica->connect()) && is_replicated($master->connect()),
	'the replica hears of everything',
);
$none = $master->tcpDsn(path: '?replicas=1&timeout=1');

// Try again after a timeout. WAIT ends just before it, and the server of a busy machine can miss that moment.
$acquire = fn (string $name) => despite_timeouts(function () use ($name, $none, $master): ?int {
	wait_until_free($name, $master->connect(), 10.0);
	return (new RedisLock\Client($none, prefix()))->lock($name)->acquire();
});

server_error('NOREPLICAS', fn () => $acquire('job'), 'there is no replica');
wait_until_free('job', $master->connect(), 10.0);
$replica = $replicaOf($master->port);
$hears($master, $replica);
$lock = (new RedisLock\Client($none, prefix()))->lock('job', 60.0);
check($lock->acquire(20.0) > 0, 'acquired');
same($lock->token(), $replica->connect()->must('GET', lock_key('job')), 'the replica has it');
$token = $lock->detach();
$replica->signal('STOP');
server_error('NOREPLICAS', fn () => despite_timeouts(fn () => $lock->attach($token)), 'attach: the replica hangs');
server_error('NOREPLICAS', fn () => $acquire('other'), 'acquire: the replica hangs');
wait_until_free('other', $master->connect(), 10.0);

// A master that says nothing at all, not even how many replicas have it, hangs. On a cluster another one may have taken over.
$worker = new Worker('try { (new RedisLock\Client($argument, prefix()))->lock("silent", 60.0)->acquire(); }
	catch (RedisLock\FailureException $problem) { tell($problem::class); }', $master->tcpDsn(path: '?replicas=1&timeout=2'));
wait_until(fn () => $master->connect()->must('EXISTS', lock_key('silent')) === 1, 'the master has the lock');
$master->signal('STOP');
same(RedisLock\UncertainException::class, $worker->hear(), 'the master hangs while it waits for its replica');
$master->signal('CONT');
$worker->end();

// One that hangs for a moment is waited for.
$worker = new Worker('tell(acquire_briefly((new RedisLock\Client($argument, prefix()))->lock("third", 60.0), 20.0));', $master->tcpDsn(path: '?replicas=1'));
wait_until(fn () => $master->connect()->must('EXISTS', lock_key('third')) === 1, 'the master has the lock');
$replica->signal('CONT');
check($worker->hear() > 0, 'acquired as soon as the replica has it');
$worker->end();
check($lock->attach($token) > 0, 'the lock that could not be taken over is still that of its token');
unset($replica, $master);

/** A link that takes a millisecond. It can be killed with everything that is on it. Redis 8 makes a second connection for its data. */
const LINK = <<<'PHP'
	$listener = stream_socket_server('tcp://127.0.0.1:0');
	tell((int) substr(strrchr(stream_socket_get_name($listener, false), ':'), 1));
	[$ends, $others] = [[$listener], [null]];
	while (($ready = $ends) && stream_select($ready, $none, $none, null)) {
		foreach ($ready as $i => $from) {
			if ($i === 0) {
				array_push($ends, $near = stream_socket_accept($listener), $far = stream_socket_client("tcp://127.0.0.1:$argument"));
				array_push($others, $far, $near);
				continue;
			}
			$data = fread($from, 65536);
			usleep(1000);
			fwrite($others[$i], $data);
			if (feof($from)) {
				stream_socket_shutdown($others[$i], STREAM_SHUT_WR);
				unset($ends[$i]);
			}
		}
	}
	PHP;
const TAKE = <<<'PHP'
	$client = new RedisLock\Client($argument[0], prefix(), timeout: 0.3);
	$taken = [];
	ready();
	try {
		while (true) {
			$lock = $client->lock('job ' . getmypid() . ' ' . count($taken), 60.0, false);
			$lock->acquire() && $taken[lock_key($lock->name)] = $lock->token();
		}
	} catch (RedisLock\FailureException) {
		tell($taken);
	}
	PHP;
$rounds = (int) (getenv('TEST_ROUNDS') ?: 5);
foreach (['replicas=0' => 'some are lost', 'replicas=1' => 'none is lost'] as $query => $what) {
	$taken = $lost = 0;
	for ($round = 0; $round < $rounds; $round++) {
		$master = RedisServer::start(['repl-diskless-sync-delay' => '0'], tcp: true);
		$link = new Worker(LINK, $master->port);
		$replica = $replicaOf($link->hear());
		$hears($master, $replica);
		$workers = Worker::many(2, TAKE, [$master->tcpDsn(path: "?$query")]);
		start_together($workers);
		// Four locks with their fences, so two are confirmed. A worker that has spoken has timed out.
		wait_until(fn () => $master->connect()->must('DBSIZE') >= 8 || $workers[0]->hasSpoken(), 'locks are taken');
		usleep(random_int(20_000, 100_000));
		$link->signal('KILL');
		$master->kill();
		$redis = $replica->connect();
		foreach ($workers as $worker) {
			foreach ($worker->hear() as $key => $token) {
				$taken++;
				$lost += (int) ($redis->must('GET', $key) !== $token);
			}
		}
	}
	check($taken > $rounds && ($lost > 0) === ($query === 'replicas=0'), "$query: $what", taken: $taken, lost: $lost);
}
done();
?>
--EXPECT--
13 checks passed
