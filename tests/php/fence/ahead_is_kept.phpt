--TEST--
A fence that is ahead of the clock is kept until then, and for the retention after that
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

const DAY = 86_400_000;

$ahead = (redis()->must('TIME')[0] + 30 * 86400) * 1_000_000;
$plant = fn (int $fence) => redis()->must('SET', fence_key('job'), $fence, 'PX', 600_000);
$kept = fn (string $what) => between(31 * DAY - 600_000, 31 * DAY, redis()->must('PTTL', fence_key('job')), $what);
$shorten = fn () => redis()->must('PEXPIRE', fence_key('job'), 600_000);
$client = client();
$lock = $client->lock('job', 600.0);
$labelled = $client->lock('job', 600.0, label: 'report');
$semaphore = $client->semaphore('job', 2, 600.0);
$set = $client->locks(['job', 'other'], 600.0);
$kinds = [
	'a lock' => [$lock, 'acquire'],
	'a lock with details' => [$labelled, 'acquire'],
	'a shared lock' => [$labelled, 'acquireRead'],
	'a semaphore' => [$semaphore, 'acquire'],
	'a set' => [$set, 'acquire'],
];
foreach ($kinds as $kind => [$holder, $acquire]) {
	$plant($ahead);
	$holder->$acquire();
	$kept("$kind: acquired");
	same([true, true], [$holder->renew(900.0), $holder->release()], "$kind: renew() and release()");
	$kept("$kind: renewed and released");
}

$labelled->acquire();
$steps = [
	'downgrade()' => $labelled->downgrade(...),
	'upgrade()' => $labelled->upgrade(...),
	'attach()' => fn () => $labelled->attach($labelled->detach()),
];
foreach ($steps as $step => $run) {
	$shorten();
	$run();
	$kept($step);
}
$labelled->release(minHold: 600.0);
$kept('a minimum hold');
$client->forceRelease('job');
$kept('forceRelease()');

$plant(2 ** 53 - 1);
throws(RedisLock\ServerException::class, fn () => $lock->acquire(), 'the last fence has no successor');
check(redis()->must('PTTL', fence_key('job')) > 365 * DAY, 'and is kept all the same');
done();
--EXPECT--
22 checks passed
