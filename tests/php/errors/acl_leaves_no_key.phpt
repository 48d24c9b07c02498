--TEST--
Whichever permission is missing, no kind of lock leaves a key without an expiry
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$server = RedisServer::start();
$redis = $server->connect();
$full = $server->client(timeout: 30.0);
$denied = [
	['pexpire'], ['pexpire', 'del'], ['pexpire', 'set'], ['pexpireat'], ['pttl'], ['set'], ['del'], ['get'], ['zadd'],
	['zrange'], ['zrem'], ['rpush'],
];
foreach ($denied as $i => $commands) {
	$redis->must('ACL', 'SETUSER', "user$i", 'on', '>x', '~*', '+@all', ...preg_filter('/^/', '-', $commands));
	$client = new RedisLock\Client($server->dsn("user$i:x"), 'test:', timeout: 30.0);
	$hold = function (string $name, ?string $waitFlag = null) use ($full, $redis): string {
		$lock = $full->lock($name, 600.0);
		$lock->acquire();
		if ($waitFlag !== null) {
			$redis->must('SET', side_key("test:$name", 'wait'), $waitFlag, 'PX', 600_000);
		}
		return $lock->detach();
	};
	$steps = [
		'lock' => fn () => $client->lock('a', label: 'label')->synchronized(fn (int $fence, $lock) => $lock->renew()),
		'hold' => fn () => $client->lock('b')->synchronized(fn () => null, minHold: 30.0),
		'set' => fn () => acquire_briefly($client->locks(['c', 'd'])),
		'read' => fn () => $client->lock('e')->synchronizedRead(fn (int $fence, $lock) => $lock->upgrade()),
		'downgrade' => fn () => $client->lock('f')->synchronized(fn (int $fence, $lock) => $lock->downgrade()),
		'semaphore' => fn () => $client->semaphore('g', 3, weight: 2)->synchronized(fn () => null, minHold: 30.0),
		'wait for a lock' => fn () => $hold('h') && $client->lock('h')->acquire(0.01),
		'wait for a permit' => fn () => $hold('i') && $client->semaphore('i', 2)->acquire(0.01),
		'hand-over' => fn () => $client->release('j', $hold('j', '1')),
		'hand-over to a ticket' => fn () => $client->release('k', $hold('k', '1000 0 01 0 1700000000000000')),
		'forced hand-over' => fn () => $hold('l', '1') && $client->forceRelease('l'),
	];
	$redis->must('ACL', 'LOG', 'RESET');
	$without = 'without ' . implode(' and ', $commands);
	foreach ($steps as $what => $step) {
		try {
			$step();
		} catch (RedisLock\ServerException) {
			// Which calls need which permission is not the subject.
		}
		$lasting = array_filter($redis->must('KEYS', '*'), fn (string $key) => $redis->must('PTTL', $key) === -1);
		same([], array_values($lasting), "$without: $what");
		$redis->must('FLUSHALL');
	}
	check($redis->must('ACL', 'LOG') !== [], "$without: the server has refused something");
}

// A waiter wakes itself through this script when its wait is over, unless its connection is gone.
$user = $server->connect();
$user->must('AUTH', 'user0', 'x');
require __DIR__ . '/../include/scripted_lock.inc';
check($user->command('EVAL', ScriptedLock::source('leave.lua'), 1, 'list') instanceof RespError, 'leave is refused');
same(0, $redis->must('EXISTS', 'list'), 'leave leaves no list');
done();
--EXPECTF--
%d checks passed
