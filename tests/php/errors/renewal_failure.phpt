--TEST--
A lock that is lost after a failed renewal says what Redis answered, and shows no secret
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/shared.inc';

use RedisLock\LostException;
use RedisLock\ServerException;

$server = RedisServer::start();
$redis = $server->connect();
$client = $server->client();
$scripts = fn (string $sign) => $redis->must('ACL', 'SETUSER', 'default', "{$sign}evalsha", "{$sign}eval");
$holders = [
	'lock' => $client->lock('lock', 1.0),
	'semaphore' => $client->semaphore('semaphore', 2, 1.0),
	'set' => $client->locks(['a', 'b'], 1.0),
];
foreach ($holders as $kind => $holder) {
	$work = function () use ($holder, $scripts, $kind): void {
		$scripts('-');
		throws(ServerException::class, $holder->renew(...), "$kind: the renewal fails");
		$scripts('+');
		wait_until(fn () => !$holder->isHeld(), 'the lease ends');
		throws(LostException::class, $holder->assertHeld(...), "$kind: assertHeld()", 'last renewal failed', 'NOPERM');
	};
	throws(LostException::class, fn () => $holder->synchronized($work, 20.0), "$kind: the callback", 'NOPERM');
}

// A later renewal and a later ownership both forget it.
$lock = $client->lock('forgets', 60.0);
$sequels = ['renewal' => $lock->renew(...), 'ownership' => fn () => $lock->release() && $lock->acquire()];
foreach ($sequels as $next => $go) {
	$lock->acquire();
	$scripts('-');
	throws(ServerException::class, $lock->renew(...), 'the renewal fails');
	$scripts('+');
	$go();
	$client->forceRelease('forgets');
	$lock->renew();
	$lost = throws(LostException::class, $lock->assertHeld(...), "another $next");
	$expected = 'Lock "forgets": the lock has been lost, and another process may now hold it';
	same($expected, $lost?->getMessage(), "another $next: the message");
}

// Redis repeats the arguments of a command that it does not know.
$server = RedisServer::start(['rename-command' => ['EVALSHA', 'ELSEWHERE']]);
$lock = $server->client('')->lock('x', 60.0);
$refusal = throws(ServerException::class, fn () => $lock->acquire(0.0, 'secret'), 'no EVALSHA', 'unknown command');
check(!str_contains((string) $refusal?->getMessage(), 'args'), 'no arguments', message: $refusal?->getMessage());
done();
--EXPECT--
17 checks passed
