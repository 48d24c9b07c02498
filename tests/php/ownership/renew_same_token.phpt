--TEST--
With an owner token that others use too, only a later acquisition ends a holder's renewals
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/shared.inc';
require __DIR__ . '/same_token.inc';

check_who_renews(client());

function holder(string $name, string|false $label = false): RedisLock
{
	$lock = client()->lock($name, 60.0, label: $label);
	$lock->acquire(token: 'web') ?? throw new RuntimeException("$name is held");
	return $lock;
}

$stale = holder('details', 'first');
redis()->must('DEL', lock_key('details'));
$current = holder('details', 'second');
same(false, $stale->renew(600.0), 'with details: the stale holder does not renew');
check(redis()->must('PTTL', side_key(lock_key('details'), 'details')) <= 60_000, 'nor the details of its successor');

$lock = holder('job');
redis()->must('DEL', fence_key('job'));
same(true, $lock->renew(), 'a lock survives the loss of its fence key');
$heir = client()->lock('job', 60.0);
$heir->attach('web');
same([true, true], [$lock->renew(), $heir->renew()], 'and an attach() after that');
redis()->must('SET', fence_key('job'), $lock->fence() - 1);
same(true, $heir->renew(), 'and a failover that brings an earlier fence back');

// This key tells an attach() from a later acquisition, so it must last as long as the lock.
$calls = side_key(lock_key('long'), 'attach');
$first = holder('long');
$heir = client()->lock('long', 60.0);
$heir->attach('web');
$renewals = [$first->renew(...), $heir->renew(...), fn (float $ttl) => client()->renew('long', 'web', $ttl)];
foreach ($renewals as $i => $renew) {
	$renew(1000.0 * ($i + 1));
	check(redis()->must('PTTL', $calls) > 1_000_000 * $i + 900_000, "renewal $i extends the record of attach()");
}

redis()->must('SET', $calls, str_repeat('a', 32) . " {$heir->fence()} ", 'PX', 60_000);
same(true, $first->renew(), 'a stored attach() without the acquisition\'s fence ends no renewals either');
client()->lock('long', autoRelease: false)->attach('web');
same([true, true], [$first->renew(), $heir->renew()], 'nor does an attach() after that one');
done();
--EXPECT--
20 checks passed
