--TEST--
A job with renewFor that attaches to a lease within the safety margin runs
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php

require __DIR__ . '/kept.inc';
require __DIR__ . '/../quorum/quorum.inc';

$quorum = on_polyfill() ? null : Quorum::start(3);
$servers = [$server = RedisServer::start(), ...$quorum->nodes ?? []];
$allow = function (string $password) use ($servers): void {
	foreach ($servers as $each) {
		$each->connect()->must('ACL', 'SETUSER', 'app', 'reset', 'on', ">$password", '~*', '+@all');
	}
};
$allow('first');
$clients = ['one server' => new RedisLock\Client($server->dsn('app:first'), prefix(), 20.0, 20.0)];
$clients['one server']->inspect('connect');
if ($quorum !== null) {
	$clients['quorum'] = new RedisLock\Client($quorum->dsns('app:first'), prefix(), 20.0, 20.0);
	$quorum->warmUp($clients['quorum']);
}
// The thread cannot log in, so it cannot win a race against the first checkpoint.
$allow('second');

foreach ($clients as $where => $client) {
	$sender = $client->lock('upload', 4.9);
	$fence = $sender->acquire();
	$lock = $client->lock('upload', 100.0, renewFor: 600.0);
	check($lock->attach($sender->detach()) > $fence, "$where: attached");
	// The polyfill takes the whole of renewFor at once.
	between(50, on_polyfill() ? 600 : 100, $lock->remaining(), "$where: with a full lease");
	$lock->guard(function () use ($lock): void {
		work(0.03);
		$lock->assertHeld();
	}, grace: 0.0);
	same(true, $lock->release(), "$where: it was held to the end");
}
done();
--EXPECTREGEX--
(6|polyfill: 3) checks passed
