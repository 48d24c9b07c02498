--TEST--
Settings and DSNs take durations as people type them
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require_once __DIR__ . '/../include/shared.inc';

$table = require __DIR__ . '/../include/durations.inc';

// The polyfill reads settings from the environment, and the extension through ini_set().
function set(string $name, string $text): void
{
	if (!extension_loaded('redislock')) {
		$_SERVER['REDISLOCK_' . strtoupper($name)] = $text;
	} elseif (@ini_set("redislock.$name", $text) === false) {
		throw new ValueError(error_get_last()['message']);
	}
}

function retention(...$arguments): float
{
	static $names = 0;
	$lock = client(...$arguments)->lock($name = 'name ' . ++$names, 0.1);
	$lock->acquire(30.0);
	// The fence is the server's time of the grant, in microseconds.
	return round(redis()->expiresAt(fence_key($name)) / 1000 - $lock->fence() / 1e6);
}

foreach ($table['accepted'] as [$text, $seconds]) {
	set('fence_retention', $text);
	if ($seconds >= 30) {
		same($seconds, retention(), 'fence_retention = ' . json_encode($text));
	}
	foreach (['timeout', 'connect_timeout'] as $name) {
		$dsn = fn () => new RedisLock\Client(shared_dsn() . "?$name=" . rawurlencode($text));
		if ($seconds > 3600) {
			throws(ValueError::class, $dsn, "?$name=$text is too long", $name, '3600');
		} else {
			check($dsn()->inspect('free')['held'] === false, "?$name=" . json_encode($text));
		}
	}
}
foreach ($table['empty'] as $text) {
	set('fence_retention', $text);
	same(86400.0, retention(), 'fence_retention = ' . json_encode($text));
}
same(3600.0, retention(fenceRetention: 3600.0), 'the argument of Client');
throws(ValueError::class, fn () => client(fenceRetention: -1.0), 'a negative one', 'fenceRetention', '315360000');

foreach ($table['refused'] as $text) {
	foreach (['timeout', 'connect_timeout', 'retry_for', 'fence_retention'] as $name) {
		throws(ValueError::class, fn () => [set($name, $text), client()], "$name = $text", "redislock.$name");
		set($name, '');
	}
	$dsn = fn () => new RedisLock\Client(shared_dsn() . '?timeout=' . rawurlencode($text));
	throws(ValueError::class, $dsn, "?timeout=$text", 'timeout');
}
done();
--EXPECT--
176 checks passed
