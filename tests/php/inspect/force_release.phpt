--TEST--
forceRelease() takes a lock away from whoever holds it
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$client = client();
same(false, $client->forceRelease('job'), 'nothing is there');
same(0, redis()->must('EXISTS', lock_key('job'), fence_key('job')), 'and nothing was made');

$lock = $client->lock('job', 60.0);
$first = $lock->acquire();
same(true, $client->forceRelease('job'), 'somebody had it');
same(0, redis()->must('EXISTS', lock_key('job')), 'the lock is free');
same(false, $client->forceRelease('job'), 'a second time there is nothing');
same($first + 1, $client->inspect('job')['fence'], 'it has used up one fence');
same(true, $lock->isHeld(), 'the holder cannot know');
$other = $client->lock('job', 60.0);
$second = $other->acquire();
check($second > $first, 'another one gets it, with a larger fence', first: $first, second: $second);
same(false, $lock->renew(), 'the old holder finds out when it renews');
same(false, $lock->isHeld(), 'and knows then');
same(false, $lock->release(), 'it has nothing to release');
same(true, $other->release(), 'the new holder has');

foreach (['a key without time to live' => ['SET', 'x'], 'a key of another type' => ['RPUSH', 'x']] as $what => [$command, $value]) {
	redis()->must($command, lock_key('job'), $value);
	same(true, $client->forceRelease('job'), $what);
	same(0, redis()->must('EXISTS', lock_key('job')), "$what is gone");
}

$reader = $client->lock('shared', 60.0);
$fence = $reader->acquireRead();
check(!isset($client->inspect('shared', details: true)['broken']), 'a shared lock that nobody has broken');
$client->forceRelease('shared');
$next = $client->lock('shared', 60.0);
$later = $next->acquireRead();
between($fence + 1, $later, $client->inspect('shared', details: true)['broken'], 'only the earlier reader was broken');
done();
?>
--EXPECT--
18 checks passed
