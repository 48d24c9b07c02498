--TEST--
Quorum: renew() copies the lock, its fence and its details to a node that lacks them, and takes nothing from others
--EXTENSIONS--
redislock
--FILE--
<?php

require __DIR__ . '/quorum.inc';

$quorum = Quorum::start(3);
$client = $quorum->client(timeout: 20.0);
$quorum->warmUp($client);

/** Makes a node forget all keys of a lock. */
function forget(int $node, string $name): void
{
	global $quorum;
	$key = $quorum->prefix . $name;
	$quorum->waitHeld(3, $name);
	$quorum->look($node)->must('DEL', $key, side_key($key, 'fence'), side_key($key, 'details'));
}

function renew_until_copied(object $lock, string ...$names): void
{
	global $quorum;
	wait_until(function () use ($quorum, $lock, $names): bool {
		if (!$lock->renew()) {
			throw new RuntimeException('the lock is lost');
		}
		return array_filter($names, fn (string $name) => $quorum->held($name) < 3) === [];
	}, 'every node has the lock', every: 0.01);
}

/** Renews until the node has run a repair's script. */
function renew_until_asked(RedisLock $lock, int $node): void
{
	global $quorum;
	$quorum->forgetCalls([$node]);
	wait_until(
		fn () => $lock->renew() && isset($quorum->calls(['time'], [$node])[$node]['time']),
		'a repair has asked the node',
		every: 0.01,
	);
}

$lock = $client->lock('job', 100.0, label: 'import');
$fence = $lock->acquire();
$before = $client->inspect('job', details: true)['details'];
forget(2, 'job');
renew_until_copied($lock, 'job');
same(array_fill(0, 3, $lock->token()), $quorum->tokens('job'), 'every node has the token');
same((string) $fence, $quorum->fences('job')[2], 'the node has the fence');
between(60_000, 100_000, $quorum->leases('job')[2], 'the copy has the lease');
same($fence, $lock->fence(), 'the holder keeps its fence');
$quorum->look(0)->must('DEL', $quorum->prefix . 'job');
$quorum->look(1)->must('DEL', side_key($quorum->prefix . 'job', 'details'), side_key($quorum->prefix . 'job', 'fence'));
$after = $client->inspect('job', details: true)['details'];
same([$before['pid'], 'import'], [$after['pid'], $after['label']], 'the copy has the details');
between(-5.0, 5.0, $after['since'] - $before['since'], 'they tell when the lock was acquired');
check($lock->release(), 'the copy counts for the majority');
$quorum->waitHeld(0, 'job');

// Failed attempts of others leave a larger fence on the node, and the release of a chosen token compares the fence.
foreach ([0.0, 50.0] as $minHold) {
	$name = "chosen $minHold";
	$lock = $client->lock($name, 100.0);
	$fence = $lock->acquire(token: 'mine');
	forget(1, $name);
	$quorum->look(1)->must('SET', side_key($quorum->prefix . $name, 'fence'), (string) ($fence + 1000));
	renew_until_copied($lock, $name);
	check((int) $quorum->fences($name)[1] >= $fence + 1000, "$name: the stored fence does not get smaller");
	check($lock->release(minHold: $minHold), "$name: release()");
	$quorum->waitHeld(0, $name, token: 'mine');
	same(array_fill(0, 3, $minHold > 0 ? 'minhold:mine' : null), $quorum->tokens($name), "$name: it reaches the copy");
}

$lock = $client->lock('occupied', 100.0);
$lock->acquire();
forget(0, 'occupied');
$quorum->look(0)->must('SET', $quorum->prefix . 'occupied', 'rival', 'PX', 100_000);
renew_until_asked($lock, 0);
same('rival', $quorum->tokens('occupied')[0], "another token's key stays");
$quorum->look(0)->must('DEL', $quorum->prefix . 'occupied');
renew_until_copied($lock, 'occupied');
check($client->forceRelease('occupied') && !$lock->renew(), 'forceRelease() ends a repaired lock');
same(0, $quorum->held('occupied'), 'and the refused renewal copies nothing');

$lock = $client->lock('restart', 100.0);
$lock->acquire();
$quorum->kill(2);
$quorum->boot(2);
renew_until_asked($lock, 2);
same(null, $quorum->tokens('restart')[2], 'a node in quarantine gets no copy');
$quorum->endSitOut(2);
renew_until_copied($lock, 'restart');
same($lock->token(), $quorum->tokens('restart')[2], 'it gets one when it is in service');
done();
--EXPECT--
18 checks passed
