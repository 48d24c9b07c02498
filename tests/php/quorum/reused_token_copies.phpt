--TEST--
Quorum: the holder of a chosen token can renew and release on nodes that store a larger fence
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/quorum.inc';

$quorum = Quorum::start(3);
$client = $quorum->client(timeout: 20.0);
$quorum->warmUp($client);

function job(string $name): RedisLock
{
	global $client;
	$lock = $client->lock($name, 100.0, autoRelease: false);
	$lock->acquire(token: 'worker') ?? throw new RuntimeException("$name is held");
	return $lock;
}

/** As the failed attempts of waiters do. */
function run_ahead(int $node, string $name): void
{
	global $quorum;
	$quorum->look($node)->must('SET', side_key($quorum->prefix . $name, 'fence'), (time() + 30) . '000000');
}

function copy_to(int $node, string $name, RedisLock $holder): void
{
	global $quorum;
	$quorum->waitHeld(3, $name, token: 'worker');
	$quorum->look($node)->must('DEL', $quorum->prefix . $name);
	run_ahead($node, $name);
	wait_until(fn () => $holder->renew() && $quorum->held($name, [$node], 'worker') === 1, "node $node has a copy");
}

/** The release needs the ID where the fence is not the holder's, so even a renewal by token must extend it. */
function check_id_lasts_with_lock(string $name, RedisLock $holder): void
{
	global $quorum, $client;
	check($holder->renew(), "$name: the holder renews");
	$quorum->waitHeld(3, $name, token: 'worker');
	check($quorum->fences($name)[0] > $holder->fence(), "$name: node 0 stores a larger fence");
	$id = side_key($quorum->prefix . $name, 'attach');
	check($client->renew($name, 'worker', 120.0), "$name: somebody renews by token");
	$left = fn (string $key): int => $quorum->look(0)->must('PTTL', $key);
	wait_until(fn () => $left($quorum->prefix . $name) > 100_000, "$name: node 0 has the longer lease");
	check($left($id) > 100_000, "$name: the ID lasts as long");
	check($holder->release(), "$name: the holder releases");
	$quorum->waitHeld(0, $name);
}

$lock = job('copy');
copy_to(0, 'copy', $lock);
check_id_lasts_with_lock('copy', $lock);

run_ahead(0, 'late grant');
$quorum->stop(0);
$lock = job('late grant');
$quorum->cont(0);
check_id_lasts_with_lock('late grant', $lock);

// A rolling restart, while another object that has attached renews the lock.
$first = job('attached');
$quorum->waitHeld(3, 'attached');
$heir = $client->lock('attached', 100.0, autoRelease: false);
$heir->attach('worker');
copy_to(0, 'attached', $heir);
copy_to(1, 'attached', $heir);
same(true, $first->renew(), 'the copies of a later attach() count for the first holder');

// The release of that object has yet to reach node 0.
$quorum->each([1, 2], fn (RespConnection $node) => $node->must('DEL', $quorum->prefix . 'attached'));
$second = job('attached');
$quorum->look(0)->must('SET', side_key($quorum->prefix . 'attached', 'fence'), (string) $second->fence());
$quorum->look(0)->must('SET', side_key($quorum->prefix . 'attached', 'attach'), "{$heir->fence()} {$second->fence()}");
$quorum->look(2)->must('DEL', $quorum->prefix . 'attached');
same(false, $second->renew(), 'the copy of an earlier attach() makes no majority for the next job');
done();
--EXPECT--
12 checks passed
