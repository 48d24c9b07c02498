--TEST--
RedisLock\Internal: the parsed DSN, and the cap on its timeout
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../tool/skipif.inc';
--FILE--
<?php
require __DIR__ . '/../tool/tool.inc';

use RedisLock\Client;
use RedisLock\Internal;

$parse = fn (string $dsn) => Internal::servers(new Client($dsn, timeout: 7))[0];
$parts = fn (string $dsn, string ...$names) => array_map(fn ($name) => $parse($dsn)[$name], $names);
$dsns = [
	'redis://host' => ['host:6379', null, null, 0],
	'redis://host:7000/3' => ['host:7000', null, null, 3],
	'redis://host/' => ['host:6379', null, null, 0],
	'redis://:pass@host' => ['host:6379', null, 'pass', 0],
	'redis://user:pass@host?db=4' => ['host:6379', 'user', 'pass', 4],
	'redis://us%3Aer:p%40ss%2Fw%23%25%3F@host' => ['host:6379', 'us:er', 'p@ss/w#%?', 0],
	'redis://user:p@ss@host' => ['host:6379', 'user', 'p@ss', 0],
	'redis://[::1]:6380/2' => ['[::1]:6380', null, null, 2],
	'redis://[fe80::1]' => ['[fe80::1]:6379', null, null, 0],
	'unix:///run/redis.sock' => ['/run/redis.sock', null, null, 0],
	'unix://user:p%20w@/run/re%20dis.sock?db=2' => ['/run/re dis.sock', 'user', 'p w', 2],
	'redis://host?timeout=0.5&connect_timeout=2' => ['host:6379', null, null, 0],
];
foreach ($dsns as $dsn => $expected) {
	same($expected, $parts($dsn, 'address', 'user', 'password', 'database'), $dsn);
}
same([0.5, 2.0], $parts('redis://host?timeout=0.5&connect_timeout=2', 'timeout', 'connect_timeout'), 'timeouts');
same([7.0], $parts('redis://host', 'timeout'), 'the timeout of the client');
same(["a\0b"], $parts('redis://:a%00b@host', 'password'), 'a binary password');
$cluster = 'redis://u:p@host?seed=%5B::1%5D:7000&seed=other';
same(['host:6379', '[::1]:7000', 'other:6379'], $parse($cluster)['seeds'], 'nodes of a cluster');
$sentinel = 'redis://u:s3cret@host/3?sentinel=main&seed=other:1&sentinel_user=s&sentinel_password=q%26';
same(['main', ['host:26379', 'other:1']], $parts($sentinel, 'sentinel', 'seeds'), 'sentinels');
same(['s', 'q&'], $parts($sentinel, 'sentinel_user', 'sentinel_password'), 'their login');
check(!preg_match('/s3cret|q&/', print_r(tool_node($sentinel), true)), 'print_r shows no password');

$quorum = new Client('redis://a?timeout=9,redis://b,redis://c');
same([9.0, 0.25], [Internal::limitTimeout($quorum, 20), Internal::limitTimeout($quorum, 0.25)], 'a cap only shortens');
same([0.25, 0.25, 0.25], array_column(Internal::servers($quorum), 'timeout'), 'on every node');
done();
--EXPECT--
21 checks passed
