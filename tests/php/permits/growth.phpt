--TEST--
Expired readers and waiters are removed, and a longer queue takes hardly more commands
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/scripted_lock.inc';

$server = RedisServer::start();
$lock = new ScriptedLock($redis = $server->connect());
$count = fn (string $kind): int => $redis->must('ZCARD', $lock->key($kind));
$lock->acquire('living', [1, 0], false);
$calls = [
	'a renewal' => fn () => $lock->run('permit_renew', 'living', 1000, 1)[0] === 1,
	'a late release' => fn () => $lock->run('permit_release', 'dead1', 1, 0) === [0, ''],
	'a new reader' => fn () => is_string($lock->acquire('living', [1, 0], false)),
];
foreach ($calls as $what => $call) {
	array_map(fn (int $i) => $lock->acquire("dead$i", [1, 0], false, lease: 200), range(1, 50));
	$lock->advance(300_000);
	same([51, true, 1], [$count('holders'), $call(), $count('holders')], "$what removes expired readers");
}

$commands = [];
foreach ([200, 2000] as $length) {
	$redis->must('FLUSHALL');
	$lock->acquire('holder', [2, 2], false);
	for ($i = 0; $i < $length; $i++) {
		$ticket = $lock->acquire("w$i", [1, 1 + $i % 2], true)[2];
	}
	$redis->must('CONFIG', 'RESETSTAT');
	check(is_string($lock->acquire('higher', [1, 3], true)), "a higher limit passes $length waiters");
	$lock->run('permit_release', 'higher', 1, 3);
	$lock->advance(1_000_000);
	$lock->run('permit_poke', $ticket, 1, 2);
	$commands[] = array_sum($redis->calls());
	$lock->advance(1_000_000);
	$lock->run('permit_poke', $ticket, 1, 2);
	same([1, 1], [$count('queue'), $count('deadlines')], 'only the living waiter is left');
}
check($commands[1] <= 1.5 * $commands[0], 'ten times the waiters', commands: $commands);
$lock->advance(1_500_000);
same([0, 0], [$count('queue'), $count('deadlines')], 'an abandoned queue expires');
done();
--EXPECT--
9 checks passed
