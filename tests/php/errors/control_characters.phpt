--TEST--
An exception passes on no line break or terminal escape of a lock name or a DSN
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$client = client();
$name = "a\nb\e[0mé";
$holder = $client->lock($name, 30.0);
$holder->acquire();
$socket = 'unix://' . sys_get_temp_dir() . '/redislock-a%0Ab%1B[0mé';
$calls = [
	'a lock that is held' => fn () => $client->lock($name, 30.0)->synchronized(fn () => null),
	'a lock that is lost' => fn () => $holder->guard(fn () => [$client->forceRelease($name), $holder->renew()]),
	'an unknown option' => fn () => new RedisLock\Client('redis://127.0.0.1?a%0Ab%1B[0mé=1'),
	'a missing socket' => fn () => (new RedisLock\Client($socket))->inspect('x'),
];
foreach ($calls as $what => $call) {
	try {
		$call();
	} catch (RedisLock\RedisLockException | ValueError $thrown) {
		check(str_contains($thrown->getMessage(), 'a?b?[0mé'), "$what: " . json_encode($thrown->getMessage()));
	}
}
done();
--EXPECT--
4 checks passed
