--TEST--
redislock doctor checks the timeouts that a framework passes instead of those in php.ini
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start(['appendonly' => 'yes']);
$with = fn (string $json, string $query = '') => [
	'REDISLOCK_SERVERS' => $server->dsn('', $query),
	'REDISLOCK_TIMEOUTS' => $json,
];
$long = '{"timeout":40.0,"connect_timeout":4.0,"retry_for":10.0}';

$said = doctor([], $with($long));
found($said, 'timeout-lease', 'problem', 'a long timeout', 'timeout (40 s)', "application's redislock configuration");
check(!str_contains(json_encode($said['all']), 'redislock.timeout'), 'the remedy does not name php.ini');
$said = doctor([], $with('{"timeout":null,"connect_timeout":31}'));
found($said, 'timeout-lease', 'problem', 'a long connect_timeout', 'connect_timeout (31 s)');
check(!isset($said['ids']['not-checked']), 'null leaves a setting to php.ini');

// Here php.ini has 4 s, which is too long for a TTL of 20 s.
found(doctor(['--ttl', '20'], $with('{}')), 'timeout-lease', 'warning', 'no values', 'redislock.timeout');
check(!isset(doctor(['--ttl', '20'], $with('{"timeout":3}'))['ids']['timeout-lease']), 'a shorter timeout counts too');

$client = new RedisLock\Client($server->dsn('', 'timeout=4'), timeout: 40.0);
same(4.0, RedisLock\Internal::servers($client)[0]['timeout'], "a DSN's option overrides the argument of a Client");
check(!isset(doctor([], $with($long, 'timeout=4'))['ids']['timeout-lease']), 'and the value that doctor is given');
$said = doctor([], $with('{"timeout":4}', 'timeout=50'));
found($said, 'timeout-lease', 'problem', 'a long timeout in the DSN', '(50 s)', 'in the DSN, which overrides');

foreach (['{', '{"timeout":-1}', '{"timeout":[]}'] as $json) {
	found(doctor([], $with($json)), 'not-checked', 'unknown', $json, 'REDISLOCK_TIMEOUTS', 'timeout');
}

// Another command keeps the timeout of php.ini, which the error of a silent server shows.
$silent = stream_socket_server('tcp://127.0.0.1:0');
$variables = ['REDISLOCK_SERVERS' => 'redis://' . stream_socket_get_name($silent, false)] + $with('{"timeout":0.3}');
$error = tool(['inspect', 'a'], $variables, settings: ['redislock.timeout' => '0.2'])['err'];
check(preg_match('~within (0\.2\d* s|200 ms)~', $error) === 1, 'inspect ignores the variable', error: $error);
done();
--EXPECT--
27 checks passed
