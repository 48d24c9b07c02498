--TEST--
Quorum: a copy that arrives late does not bring back a lock that has ended
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/quorum.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$quorum = Quorum::start(3);
$proxy = FaultProxy::before($quorum->nodes[2]);
$holder = new RedisLock\Client(array_replace($quorum->dsns(), [2 => $proxy->dsn()]), $quorum->prefix, timeout: 20.0);
$other = $quorum->client(timeout: 20.0);

/** A self-renewing lock that node 2 lacks. The proxy holds that step of its repair. */
function repairing(string $name, string $step): RedisLock
{
	global $quorum, $proxy, $holder;
	$quorum->look(2)->must('SET', $quorum->prefix . $name, 'rival');
	$proxy->clear();
	$lock = $holder->lock($name, 100.0, renewFor: 600.0);
	$lock->acquire(5.0);
	$proxy->waitQuiet();
	$proxy->onCommand('*', 'hold', times: 0, contains: $step === 'commit' ? "\r\ncommit\r\n" : "\r\nreserve\r\n");
	$quorum->look(2)->must('DEL', $quorum->prefix . $name);
	$proxy->waitHeld(1);
	$proxy->clear();
	return $lock;
}

// Node 1 stands for a node that the operator cannot reach. With a copy on node 2, the old holder would have a majority.
$lock = repairing('forced', 'reserve');
$quorum->look(0)->must('DEL', $quorum->prefix . 'forced');
$next = $other->lock('forced', 100.0);
check($next->acquire(5.0) > $lock->fence() && $next->release(), 'another holder comes and goes');
$quorum->waitHeld(0, 'forced', [0, 2]);
$proxy->release();
$proxy->waitQuiet();
$quorum->waitHeld(0, 'forced', [2]);
check(!$lock->renew(), 'the late reservation does not give the lock back to the old holder');

$lock = repairing('forced later', 'commit');
check($other->forceRelease('forced later'), 'forceRelease() between the confirmation and the commit');
$proxy->release();
$proxy->waitQuiet();
same(0, $quorum->held('forced later'), 'the commit finds no reservation');

$lock = repairing('released', 'reserve');
check($lock->release(), 'release() before the reservation');
// Without a lock the thread closes its connection. A reply that crossed that would reset it, and lose the cancellation.
$proxy->waitClients(1);
$proxy->release();
$proxy->waitQuiet();
$quorum->waitHeld(0, 'released');
check(acquire_briefly($other->lock('released')) > 0, 'the thread cancels its reservation before it closes');

$kept = $holder->lock('kept', 100.0, renewFor: 600.0);
$kept->acquire(5.0);
$lock = repairing('released beside another', 'reserve');
check($lock->release(), 'release() before the reservation, while the thread has another lock');
$proxy->release();
$proxy->waitQuiet();
$quorum->waitHeld(0, 'released beside another');
check(acquire_briefly($other->lock('released beside another')) > 0, 'the thread cancels its reservation');
$kept->release();

$lock = repairing('released later', 'commit');
check($lock->release(), 'release() before the commit');
$proxy->release();
$proxy->waitQuiet();
between(-2, 40_001, $quorum->leases('released later')[2], 'the copy ends with its reservation, and not with the lease');
check(acquire_briefly($other->lock('released later'), 5.0) > 0, 'and it keeps nobody out');
done();
--EXPECT--
11 checks passed
