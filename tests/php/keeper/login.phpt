--TEST--
renewFor with a login callable: the thread uses the credential from the last acquire() or renew()
--EXTENSIONS--
redislock
--INI--
opcache.jit=disable
--FILE--
<?php

require __DIR__ . '/kept.inc';

$server = RedisServer::start(tcp: true);
$redis = $server->connect();
$password = null;
$rotate = function (string $new) use ($redis, &$password): void {
	$redis->must('ACL', 'SETUSER', 'app', 'reset', 'on', '>' . ($password = $new), '~*', '+@all');
};
$client = new RedisLock\Client($server->tcpDsn('unused'), prefix(), login: function () use (&$password): array {
	return ['app', $password ?? throw new DomainException('no token')];
});
$awaitRenewal = function (string $name, string $what) use ($redis): void {
	$end = $redis->expiresAt(lock_key($name));
	wait_until(fn () => $redis->expiresAt(lock_key($name)) > $end, $what);
};

$holders = [
	'lock' => $client->lock('lock', 4.0, renewFor: 600.0),
	'semaphore' => $client->semaphore('semaphore', 2, 4.0, renewFor: 600.0),
	'set' => $client->locks(['set', 'set 2'], 4.0, renewFor: 600.0),
];
foreach ($holders as $name => $holder) {
	throws(DomainException::class, fn () => $holder->acquire(), "$name: the callable's exception reaches the caller");
}
same(0, $redis->must('DBSIZE'), 'and nothing is taken');

$rotate('first');
$long = $client->lock('long', 3600.0, renewFor: 7200.0);
$long->acquire();
wait_until(
	fn () => substr_count($redis->must('CLIENT', 'LIST'), 'user=app') === 2,
	'the thread logs in long before a renewal is due',
);
array_map(fn ($holder) => $holder->acquire(), $holders);
$held = fn () => array_keys(array_filter($holders, fn ($holder) => $holder->isHeld()));

$rotate('second');
$awaitRenewal('lock', 'its connection outlives the credential');
foreach (['lock', 'set'] as $name) {
	$rotate("for $name");
	$holders[$name]->renew();
	$redis->must('CLIENT', 'KILL', 'USER', 'app');
	$awaitRenewal($name, "$name: renew() has handed over the new credential");
}
$rotate('for downgrade');
$holders['lock']->downgrade();
$redis->must('CLIENT', 'KILL', 'USER', 'app');
$awaitRenewal('set', 'so has downgrade()');
same(array_keys($holders), $held(), 'all are held');

$rotate('last');
$redis->must('CLIENT', 'KILL', 'USER', 'app');
throws(
	RedisLock\LostException::class,
	fn () => $holders['lock']->guard(fn () => work(30.0), grace: 0.0),
	'without a connection or a valid credential the job is told',
	'could not be renewed in time',
);
done();
--EXPECT--
6 checks passed
