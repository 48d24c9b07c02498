--TEST--
A callback is only interrupted if its caller passes a grace
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

use RedisLock\LostException;

require __DIR__ . '/lost.inc';

$calls = [
	'guard()' => fn ($lock, $job) => $lock->guard($job),
	'synchronized()' => fn ($lock, $job) => $lock->release() && $lock->synchronized($job, 30.0),
	// PHP takes the default of a skipped argument from another place than that of an omitted one.
	'a skipped argument' => fn ($lock, $job) => $lock->release() && $lock->synchronized($job, 30.0, minHold: 0.01),
];
foreach (KINDS as $kind) {
	foreach ($calls as $form => $call) {
		$lock = hold($kind);
		$job = fn () => [lose_job($lock), 'finished'][1];
		$lost = throws(LostException::class, fn () => $call($lock, $job), "$kind, $form", 'callback returned');
		same(['finished', false], [$lost->result, $lock->wasInterrupted()], "$kind, $form: the job runs to its end");
	}
}
done();
--EXPECT--
24 checks passed
