--TEST--
A worker that does not wait has one connection, and closes those that it has not used for long
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

$server = RedisServer::start();
$redis = $server->connect();
$connections = fn (): int => substr_count($redis->must('CLIENT', 'LIST', 'TYPE', 'normal'), "\n") - 1;
// The server notices the end of a connection a little later.
$left = function (int $expected, string $what) use ($connections): void {
	wait_until(fn () => $connections() === $expected, $what);
	check(true, $what);
};
$client = $server->client(timeout: 20.0);

// A wait that ends without the lock, and one that gets it from another process.
$holder = new Worker('$lock = (new RedisLock\Client($argument, "test:"))->lock("job", 60.0); tell($lock->acquire() > 0); hear(); tell($lock->release());', $server->dsn());
same(true, $holder->hear(), 'another process has the lock');
$lock = $client->lock('job', 60.0);
for ($i = 0; $i < 3; $i++) {
	same(null, $lock->acquire(0.02), 'nobody releases it');
	$left(2, "one connection of the holder, and one of ours, after wait $i");
}
$holder->tell('release');
check($lock->acquire(30.0) > 0, 'it is released');
same(true, $holder->hear(), 'by its holder');
$holder->end();
$left(1, 'one connection, while we have the lock');
same(true, $lock->release(), 'and release it');

// The polyfill only limits the number of its idle connections.
if (on_polyfill()) {
	done();
	exit;
}

// A connection that nobody uses goes when another one is used.
ini_set('redislock.idle_timeout', '0.05');
$other = (new RedisLock\Client($server->dsn('', 'db=1'), 'test:'))->lock('job', 60.0);
check($other->acquire() > 0 && $other->release(), 'another database');
wait_until(fn () => $other->acquire() > 0 && $other->release() && $connections() === 1, 'the first connection is closed');
check($lock->acquire() > 0 && $lock->release(), 'the next lock opens it again');
done();
?>
--EXPECTREGEX--
(13|polyfill: 11) checks passed
