--TEST--
Quorum: with nodes 2, 30 and 80 ms away, a renewed lock survives the loss of any one of them, and a rolling restart
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/quorum.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$quorum = Quorum::start(3);
$proxies = [];
foreach ([2, 30, 80] as $i => $ms) {
	$proxies[$i] = FaultProxy::before($quorum->nodes[$i]);
	$proxies[$i]->onReply('*', 'delay', times: 0, ms: $ms);
}
$dsns = array_map(fn (FaultProxy $proxy) => $proxy->dsn(), $proxies);
$client = new RedisLock\Client($dsns, $quorum->prefix, connectTimeout: 20.0, timeout: 20.0);

$names = ['thread', 'explicit', 'set a', 'set b'];

// As after a race: a rival had the far node at the time of the acquire.
foreach ($names as $name) {
	$quorum->look(2)->must('SET', $quorum->prefix . $name, 'rival');
}
$byThread = $client->lock('thread', 9.0, renewFor: 600.0);
$explicit = $client->lock('explicit', 100.0);
$set = $client->locks(['set a', 'set b'], 100.0);
check($byThread->acquire(5.0) && $explicit->acquire(5.0, 'mine') && $set->acquire(5.0), 'two nodes grant the locks');
$proxies[2]->waitQuiet();
foreach ($names as $name) {
	$quorum->look(2)->must('DEL', $quorum->prefix . $name);
}

function wait_for_copies(string $what): void
{
	global $quorum, $names, $byThread, $explicit, $set;
	wait_until(function () use ($quorum, $names, $byThread, $explicit, $set): bool {
		$byThread->assertHeld();
		if (!$explicit->renew() || !$set->renew()) {
			throw new RuntimeException('a lock is lost');
		}
		$isEverywhere = fn (string $name) => $quorum->held($name, token: $quorum->tokens($name)[1] ?? '') === 3;
		return array_filter($names, $isEverywhere) === $names;
	}, $what, every: 0.1);
	same(array_fill(0, 3, $byThread->token()), $quorum->tokens('thread'), $what);
}

wait_for_copies('the far node gets the locks');
foreach ($quorum->all() as $i) {
	$quorum->kill($i);
	check($explicit->renew() && $set->renew(), "without node $i: renew()");
	// Only a renewal that begins after the kill makes the lease end later than this.
	$end = fn () => hrtime(true) / 1e9 + $byThread->remaining();
	$before = hrtime(true) / 1e9 + 9.0 * 0.99;
	wait_until(fn () => $end() > $before || !$byThread->isHeld(), 'the thread renews', every: 0.02);
	check($byThread->isHeld(), "without node $i: the thread renews");
	$quorum->boot($i);
	$quorum->endSitOut($i);
	wait_for_copies("node $i gets the locks back after its restart");
}
check($byThread->release() && $explicit->release() && $set->release(), 'release()');
foreach ($names as $name) {
	$quorum->waitHeld(0, $name);
}
done();
--EXPECT--
12 checks passed
