--TEST--
The fence key outlives the lock by the retention, and never by less than two leases
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$lock = client()->lock('short', 30.0);
$lock->acquire();
between(86400000 - 60000, 86400000, redis()->must('PTTL', fence_key('short')), 'the default retention is a day');
redis()->must('PEXPIRE', fence_key('short'), 5000);
$lock->release();
$lock->acquire();
between(86400000 - 60000, 86400000, redis()->must('PTTL', fence_key('short')), 'each acquisition begins it anew');
$lock->release();

$lock = client()->lock('long', RedisLock::MAX_TTL);
$lock->acquire();
between(2 * 2678400000 - 60000, 4 * 2678400000, redis()->must('PTTL', fence_key('long')), 'twice the longest lease is longer');
$lock->release();

set_setting('fence_retention', '3600');
$lock = client()->lock('by setting', 30.0);
$lock->acquire();
between(3600000 - 60000, 3600000, redis()->must('PTTL', fence_key('by setting')), 'redislock.fence_retention is respected');
$token = $lock->detach();
$other = client()->lock('by setting', 30.0);
redis()->must('PEXPIRE', fence_key('by setting'), 5000);
$other->attach($token);
between(3600000 - 60000, 3600000, redis()->must('PTTL', fence_key('by setting')), 'attach() begins it anew too');
$other->release();

set_setting('fence_retention', '0');
$lock = client()->lock('unread', RedisLock::MAX_TTL);
$first = $lock->acquire();
between(1, 60000, redis()->must('PTTL', fence_key('unread')), 'a fence that nobody reads is kept for a minute, however long the lease is');
redis()->must('DEL', fence_key('unread'));
same(true, $lock->renew(), 'without its fence the lock can be renewed');
$other = client()->lock('unread');
$other->attach($lock->detach());
same(true, $other->fence() > $first, 'and attached');
same(true, $other->release(), 'and released');

$lock = client(fenceRetention: 7200.0)->lock('by argument', 30.0);
$lock->acquire();
between(7200000 - 60000, 7200000, redis()->must('PTTL', fence_key('by argument')), 'the argument wins over the setting');
done();
?>
--EXPECT--
10 checks passed
