--TEST--
A lock that is at risk counts as held as soon as its holder has renewed it
--EXTENSIONS--
redislock
--INI--
opcache.jit=disable
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/kept.inc';
require __DIR__ . '/../quorum/quorum.inc';

const TTL = 8.0;

function is_reported(object $holder): bool
{
	try {
		$holder->assertHeld();
		return false;
	} catch (RedisLock\LostException) {
		return true;
	}
}

$quorum = Quorum::start(3);
$servers = [$server = RedisServer::start(), ...$quorum->nodes];
$allow = function (string $password) use ($servers): void {
	foreach ($servers as $each) {
		$each->connect()->must('ACL', 'SETUSER', 'app', 'reset', 'on', ">$password", '~*', '+@all');
	}
};
$allow('first');
$one = new RedisLock\Client($server->dsn('app:first'), prefix(), 20.0, 20.0);
$many = new RedisLock\Client($quorum->dsns('app:first'), prefix(), 20.0, 20.0);
$one->inspect('connect');
$quorum->warmUp($many);
// The holder keeps its connections, but the thread cannot log in.
$allow('second');

$holders = [
	'lock' => $one->lock('lock', TTL, renewFor: 600.0),
	'semaphore' => $one->semaphore('semaphore', 2, TTL, renewFor: 600.0),
	'set' => $one->locks(['a', 'b', 'c'], TTL, renewFor: 600.0),
	'lock on a quorum' => $many->lock('lock', TTL, renewFor: 600.0),
	'set on a quorum' => $many->locks(['a', 'b', 'c'], TTL, renewFor: 600.0),
	'downgrade' => $one->lock('downgrade', TTL, renewFor: 600.0),
	'shared' => $one->lock('shared', TTL, renewFor: 600.0),
	'upgrade' => $one->lock('upgrade', TTL, renewFor: 600.0),
];
foreach ($holders as $kind => $holder) {
	if (in_array($kind, ['shared', 'upgrade'], true)) {
		$holder->acquireRead();
	} else {
		$holder->acquire();
	}
}
foreach ($holders as $kind => $holder) {
	wait_until(fn () => is_reported($holder), "$kind: at risk");
}

// Even this renewal adds a little, because the allowance for clock drift shrinks with the lease.
wait_until(fn () => $holders['lock']->remaining() < TTL / 5 - 0.15, 'well within the safety margin');
same([true, true], [$holders['lock']->renew(0.1), is_reported($holders['lock'])], 'a short renewal leaves it at risk');
foreach ($holders as $kind => $holder) {
	$method = in_array($kind, ['upgrade', 'downgrade'], true) ? $kind : 'renew';
	check((bool) $holder->$method(), "$kind: renewed");
	same(false, is_reported($holder), "$kind: assertHeld() passes");
	$holder->checkpoint();
}
foreach ($holders as $kind => $holder) {
	$holder->guard(fn () => work(0.02), grace: 0.0);
	same([false, true], [$holder->wasInterrupted(), $holder->release()], "$kind: it is not interrupted");
}
done();
--EXPECT--
25 checks passed
