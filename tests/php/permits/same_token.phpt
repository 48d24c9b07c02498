--TEST--
A reader that has lost its lock leaves a successor with the same owner token alone
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../ownership/same_token.inc';

$server = RedisServer::start();
$direct = $server->client(prefix(), timeout: 10.0);
check_stale_readers($direct);

$reader = $direct->lock('long', 60.0);
$reader->acquire(token: 'web');
$reader->downgrade();
$other = $direct->lock('long', 60.0);
same([true, true], [$other->acquireRead() > 0, $reader->renew(1000.0)], "a later reader's fence is not a successor's");
$left = $server->connect()->must('PTTL', side_key(lock_key('long'), 'attach'));
check($left > 900_000, 'a renewal extends the record of the downgrade');
$server->connect()->must('DEL', side_key(lock_key('long'), 'attach'));
same(true, $reader->renew(), 'a reader keeps its lock if a moving slot or an eviction hides that record');
same([true, true], [$other->release(), $reader->upgrade() > 0], 'it upgrades when it is alone');
same([true, true], [$other->attach($reader->detach()) > 0, $other->release()], 'and hands the lock on');

foreach ([0.0, 60.0] as $hold) {
	[$first, $later] = [$direct->lock("joined $hold", 60.0), $direct->lock("joined $hold", 60.0)];
	$first->acquire(token: 'web');
	$first->downgrade();
	$later->acquireRead();
	$seen = [$first->release(minHold: $hold), $later->release(), $direct->inspect("joined $hold")['held']];
	same([true, true, $hold > 0], $seen, "hold $hold: a reader releases although a later one has joined it");
}

$renewing = $direct->lock('renewing', 3.0, renewFor: 600.0);
$renewing->acquire(token: 'web');
$renewing->downgrade();
// In one step, so that no renewal finds the lock free.
$replace = "redis.call('SET', KEYS[1], 'web', 'PX', 600000) return redis.call('INCR', KEYS[2])";
$server->connect()->must('EVAL', $replace, 2, lock_key('renewing'), fence_key('renewing'));
wait_until(function () use ($renewing): bool {
	try {
		$renewing->assertHeld();
		return false;
	} catch (RedisLock\LostException) {
		return true;
	}
}, 'automatic renewal notices the successor');
$lost = throws(RedisLock\LostException::class, fn () => $renewing->guard(fn () => null), 'guard() after the loss');
check(!str_contains($lost->getMessage(), 'expired'), 'it is not called an expiry', message: $lost->getMessage());
$writer = $direct->lock('forced', 600.0);
$writer->acquire();
$lose = fn () => [$direct->forceRelease('forced'), $writer->renew()];
throws(RedisLock\LostException::class, fn () => $writer->guard($lose), 'nor is a forced release', 'was lost before');

// The permit has expired in Redis, but another reader keeps the lock's keys alive.
[$late, $other] = [$direct->lock('expired', 600.0), $direct->lock('expired', 600.0)];
$late->acquire(token: 'web');
$late->downgrade();
$other->acquireRead();
$server->connect()->must('ZADD', side_key(lock_key('expired'), 'holders'), 1, 'web');
same([false, true], [$late->renew(), $other->release()], 'an expired permit is not renewed');

// After a lost command or reply the object counts as a reader, whatever it holds.
$proxy = FaultProxy::before($server);
foreach (['upgrade', 'downgrade'] as $turn) {
	foreach (['onCommand', 'onReply'] as $loss) {
		foreach ([[false, 0.0], [false, 60.0], [true, 0.0], [true, 60.0]] as $case => [$isReplaced, $hold]) {
			$name = "$turn $loss $case";
			$lock = $proxy->client(timeout: 10.0, retryFor: 0.0)->lock($name, 60.0);
			$lock->acquire(token: 'web');
			if ($turn === 'upgrade') {
				$lock->downgrade();
			}
			$proxy->$loss('script', 'cut', times: 0);
			throws(RedisLock\UncertainException::class, $lock->$turn(...), $name);
			$proxy->clear();
			if ($isReplaced) {
				$direct->forceRelease($name);
				$next = $direct->lock($name, 60.0);
				$next->acquire(token: 'web');
				same([false, true], [$lock->release(minHold: $hold), $next->release()], "$name: spares the successor");
			} else {
				$seen = [$lock->renew(), $lock->release(minHold: $hold), $direct->inspect($name)['held']];
				same([true, true, $hold > 0], $seen, "$name: renews and frees its own lock");
			}
		}
	}
}

$reader = $direct->lock('demoted', 600.0, autoRelease: false);
$reader->acquireRead();
$direct->forceRelease('demoted');
$silentMaster = stream_socket_server('tcp://127.0.0.1:0');
$server->connect()->must('REPLICAOF', ...explode(':', stream_socket_get_name($silentMaster, false)));
throws(RedisLock\ServerException::class, $reader->renew(...), 'a replica does not decide about a permit', 'READONLY');
done();
--EXPECT--
105 checks passed
