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

// A holder with details may acquire its lock again, unless it finds the operator's fence.
$hours = fn (string $name) => (int) round(redis()->must('TTL', fence_key($name)) / 3600);
$operators = [
	'forceRelease()' => fn (RedisLock\Client $client, string $name) => $client->forceRelease($name),
	'a repeated attach()' => function (RedisLock\Client $client, string $name, string $token): void {
		$client->lock($name, autoRelease: false)->attach($token);
		$client->lock($name, autoRelease: false)->attach($token);
		$client->release($name, $token);
	},
];
foreach ($operators as $name => $operator) {
	foreach ([[0.0, 'job', 24], [3600.0, 'job', 24], [604800.0, 'job', 168], [3600.0, null, 1]] as [$seconds, $label, $expected]) {
		$client = client(fenceRetention: $seconds);
		$lock = $client->lock("$name $seconds $label", 600.0, autoRelease: false, label: $label);
		$lock->acquire();
		$operator($client, "$name $seconds $label", $lock->token());
		same($expected, $hours("$name $seconds $label"), "$name, a retention of $seconds s, the label '$label'");
	}
}
$lock = client(fenceRetention: 3600.0)->lock('passed on', 600.0, label: 'first');
$lock->acquire();
$next = client(fenceRetention: 3600.0)->lock('passed on', label: 'second');
$next->attach($lock->detach());
same(1, $hours('passed on'), 'a successor with a label is no operator');

$lock = client(fenceRetention: 7200.0)->lock('by argument', 30.0);
$lock->acquire();
between(7200000 - 60000, 7200000, redis()->must('PTTL', fence_key('by argument')), 'the argument wins over the setting');
done();
?>
--EXPECT--
19 checks passed
