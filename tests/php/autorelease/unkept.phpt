--TEST--
A lock whose object nothing keeps is refused instead of being granted and released at once
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

use RedisLock\RedisLockError;

require __DIR__ . '/../include/process.inc';

$client = client();
$isHeld = fn (string $name) => $client->inspect($name)['held'];
$holding = function (string $method) use ($client): RedisLock {
	($lock = $client->lock('job'))->$method(30.0);
	return $lock;
};
$unkept = [
	'acquire()' => fn () => $client->lock('job')->acquire(),
	'a wait' => fn () => $client->lock('job')->acquire(30.0),
	'new' => fn () => (new RedisLock('job', client: $client))->acquire(),
	'the nullsafe operator' => fn () => $client->lock('job')?->acquire(),
	'renewFor' => fn () => $client->lock('job', renewFor: 600.0)->acquire(),
	'an owner token' => fn () => $client->lock('job')->acquire(token: 'mine'),
	'acquireRead()' => fn () => $client->lock('job')->acquireRead(),
	'a semaphore' => fn () => $client->semaphore('job', 2)->acquire(),
	'a set' => fn () => $client->locks(['job', 'other'])->acquire(),
	'an array callable' => fn () => [$client->lock('job'), 'acquire'](),
	'upgrade()' => fn () => $holding('acquireRead')->upgrade(),
	'downgrade()' => fn () => $holding('acquire')->downgrade(),
];
foreach ($unkept as $form => $call) {
	throws(RedisLockError::class, $call, $form, 'Nothing refers to this lock object', 'in a variable');
	same([false, false], [$isHeld('job'), $isHeld('other')], "$form: nothing stays locked");
}

$token = $holding('acquire')->detach();
throws(RedisLockError::class, fn () => $client->lock('job')->attach($token), 'attach()', 'as soon as attach() returns');
same(null, $client->lock('job')->acquire(), 'a held lock is no error');
same(null, $client->lock('job')->attach('stranger'), 'nor is a wrong owner token');
$next = $client->lock('job');
same([true, true], [$next->attach($token) > 0, $next->release()], 'the refused hand-over can be repeated');

$kept = [
	'an assignment' => fn ($name) => ($lock = $client->lock($name))->acquire() && $isHeld($name),
	'an array' => fn ($name) => ($locks = [$client->lock($name)])[0]->acquire() && $isHeld($name),
	'a first-class callable' => fn ($name) => ($take = $client->lock($name)->acquire(...))() && $isHeld($name),
	'array_map()' => fn ($name) => array_map($take = [$client->lock($name), 'acquire'], [0.0])[0] && $isHeld($name),
	'autoRelease' => fn ($name) => $client->lock($name, autoRelease: false)->acquire() && $isHeld($name),
	'minHold' => fn ($name) => $client->lock($name)->synchronized(fn () => true, minHold: 60.0) && $isHeld($name),
];
foreach ($kept as $form => $call) {
	same(true, $call($form), $form);
}
done();
--EXPECT--
34 checks passed
