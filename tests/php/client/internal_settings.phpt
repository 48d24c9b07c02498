--TEST--
RedisLock\Internal::settings() returns a client's settings, without its login
--EXTENSIONS--
redislock
--FILE--
<?php
require __DIR__ . '/../include/check.inc';

use RedisLock\Client;
use RedisLock\Internal;

// A text that looks like another setting stays part of the prefix.
$prefix = "shop:\n    [timeout] => 9";
same(
	['servers' => ['host:7000/3'], 'prefix' => $prefix, 'connect_timeout' => 0.5, 'timeout' => 2.0, 'retry_for' => 0.0,
		'persistent' => false],
	Internal::settings(new Client('redis://user:s3cret@host:7000/3', $prefix, 0.5, 2.0, 0.0, false)),
	'the arguments',
);
$settings = Internal::settings(new Client('redis://host?timeout=4&connect_timeout=3', timeout: 2.0, persistent: true));
same([4.0, 3.0], [$settings['timeout'], $settings['connect_timeout']], 'the timeouts of a DSN win');
same(!on_polyfill(), $settings['persistent'], 'only the extension has persistent connections');

$servers = fn (string $dsn): array => Internal::settings(new Client($dsn))['servers'];
same(['[::1]:6379/0'], $servers('redis://[::1]'), 'IPv6');
same(['/run/redis.sock?db=2'], $servers('unix://user:s3cret@/run/redis.sock?db=2'), 'a socket');
if (!on_polyfill()) {
	same(['host:26379/1?sentinel=main'], $servers('redis://host/1?sentinel=main'), 'Sentinel');
	same(['b:6379/0', 'a:6379/0', 'c:6379/0'], $servers('redis://b,redis://:s3cret@a,redis://c'), 'a quorum');
}
done();
--EXPECTF--
%d checks passed
