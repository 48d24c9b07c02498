--TEST--
A host name is looked up
--EXTENSIONS--
redislock
posix
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
if (gethostbyname('localhost') !== '127.0.0.1') {
	echo 'skip localhost has no address here';
}
?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$server = RedisServer::start(tcp: true);
// musl finds a name in /etc/hosts only in the case that it has there.
$upper = gethostbyname('LOCALHOST') === '127.0.0.1' ? 'LOCALHOST' : 'localhost';
foreach (["redis://localhost:$server->port", "redis://$upper:$server->port/2"] as $dsn) {
	$client = new RedisLock\Client($dsn, 'test:');
	$lock = $client->lock('job', 60.0);
	check($lock->acquire() > 0, 'acquired');
	same(true, $lock->release(), 'released');
}
$unknown = (new RedisLock\Client('redis://no-such-host.invalid', 'test:'))->lock('job');
throws(RedisLock\ConnectionException::class, fn () => $unknown->acquire(), 'a name that does not exist', 'no-such-host.invalid');
same(false, $unknown->isHeld(), 'is not held');

// For the polyfill, PHP looks up the name, and does not mention the descriptors.
if (on_polyfill()) {
	done();
	exit;
}

// Without a descriptor the C library says that there is no such host; with one or two there are too few for a look-up.
posix_setrlimit(POSIX_RLIMIT_NOFILE, 64, 64);
$taken = [];
while ($file = @fopen('/dev/null', 'r')) {
	$taken[] = $file;
}
for ($free = 0; $free < 3; $free++) {
	throws(RedisLock\ConnectionException::class, fn () => (new RedisLock\Client('redis://no-such-host.invalid:1'))->inspect('job'), "$free descriptors left", 'redis://no-such-host.invalid:1', posix_strerror(24 /* EMFILE */));
	array_pop($taken);
}
$taken = [];
done();
?>
--EXPECTREGEX--
(9|polyfill: 6) checks passed
