--TEST--
A key prefix may be 64 KiB long, and a longer one is refused before anything is sent
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/process.inc';

$server = RedisServer::start();
$longest = str_repeat('p', 64 * 1024);
$client = $server->client($longest, timeout: 30.0);
$name = str_repeat('n', RedisLock::MAX_NAME_LENGTH);
$holders = [
	'a lock' => $client->lock($name, renewFor: 60.0),
	'a semaphore' => $client->semaphore($name, 2),
	'a set' => $client->locks([$name, 'other']),
];
foreach ($holders as $kind => $holder) {
	same(true, $holder->synchronized(fn () => $client->inspect($name)['held']), "$kind with the longest prefix");
}

throws(ValueError::class, fn () => $server->client("{$longest}p"), 'one byte more', 'prefix is longer than 64 KiB');
$code = 'try { new RedisLock("job"); } catch (ValueError $error) { echo $error->getMessage(); }';
$said = run_php($code, ['redislock.prefix' => "{$longest}p"])['output'];
check(str_contains($said, 'prefix is longer than 64 KiB'), 'in php.ini', said: substr($said, 0, 200));
done();
--EXPECT--
5 checks passed
