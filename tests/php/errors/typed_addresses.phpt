--TEST--
A duration without a leading zero works, and a list with the wrong separator is told so
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$native = extension_loaded('redislock');
foreach (['timeout=.5', 'timeout=.5s', 'connect_timeout=.5', 'read_timeout=.5'] as $option) {
	$client = new RedisLock\Client("redis://h.invalid?$option");
	if ($native) {
		$parsed = RedisLock\Internal::servers($client)[0];
		same(0.5, $parsed[$option === 'connect_timeout=.5' ? 'connect_timeout' : 'timeout'], $option);
	} elseif ($option !== 'connect_timeout=.5') {
		same(0.5, RedisLock\Polyfill\Place::of($client)->server->timeout, $option);
	}
}
foreach (['.', '.s', '..5', '.5.5'] as $value) {
	throws(ValueError::class, fn () => new RedisLock\Client("redis://h.invalid?timeout=$value"), $value, 'timeout');
}

$lists = [
	['redis://a.invalid', 'redis://b.invalid', 'redis://c.invalid'],
	['redis://:s3cret@a.invalid:1/2', 'redis://:s3cret@b.invalid:1/2', 'redis://:s3cret@c.invalid:1/2'],
	['redis://a.invalid?timeout=1', 'redis://b.invalid?timeout=1', 'redis://c.invalid?timeout=1'],
	['redis://a.invalid?persistent=1', 'redis://b.invalid?persistent=1', 'redis://c.invalid?persistent=1'],
	['redis://a.invalid:1', 'b.invalid:1', 'c.invalid:1'],
	['redis://a.invalid', 'redislock://b.invalid', 'redislock://c.invalid'],
	['a.invalid:1', 'b.invalid:1', 'c.invalid:1'],
];
foreach ($lists as $list) {
	foreach ([';', '; ', ' ', "\n"] as $separator) {
		$text = implode($separator, $list);
		foreach ([$text, [$text]] as $servers) {
			$words = $native ? ["separated by ';' or spaces", 'quorum'] : ['quorum needs the redislock'];
			$error = throws(ValueError::class, fn () => new RedisLock\Client($servers), $text, ...$words);
			check(!str_contains((string) $error?->getMessage(), 's3cret'), "$text: no password");
		}
	}
}

$server = RedisServer::start(['requirepass' => 'a;b.invalid:1 c']);
if ($native) {
	$client = new RedisLock\Client("unix://$server->dir/a;unix://b", connectTimeout: 30.0);
	throws(RedisLock\ConnectionException::class, fn () => $client->inspect('job'), 'sockets', 'separated by commas');
}
mkdir("$server->dir/a; ");
symlink($server->socket, "$server->dir/a; /b");
$dsn = "unix://$server->dir/a; /b?password=a;b.invalid:1 c";
$client = new RedisLock\Client($dsn, timeout: 30.0, connectTimeout: 30.0);
same(false, $client->inspect('job')['held'], 'in a path and in a password they stay what they are');
unlink("$server->dir/a; /b");
rmdir("$server->dir/a; ");
done();
--EXPECTF--
%d checks passed
