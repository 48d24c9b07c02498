--TEST--
The CLI refuses settings with which it would look at other locks than the application's
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start();
$at = ['REDISLOCK_SERVERS' => $server->dsn(), 'REDISLOCK_PREFIX' => null];

$commands = [
	['run', '-q', 'job', 'echo', 'ran'], ['ls'], ['inspect', 'job'], ['watch', 'job'], ['top', '--count', '1'],
	['release', '--force', '--yes', 'job'], ['bench'],
];
foreach ($commands as $words) {
	$ran = tool($words, ['REDISLOCK_SERVERS' => null], settings: ['redislock.server' => $server->dsn()]);
	$isRefused = $ran['status'] === 78 && $ran['out'] === '' && str_contains($ran['err'], 'Add redislock.servers = "');
	check($isRefused, "$words[0] without a server", ran: $ran);
}
$ran = tool(['run', 'job', 'echo', 'ran'], $at, settings: ['redislock.server' => $server->dsn()]);
same([0, "ran\n"], [$ran['status'], $ran['out']], 'the misspelled name does not matter if a server is given');

$typo = ['redislock.prefx' => 'shop:'];
$ran = tool(['run', 'job', 'echo', 'ran'], $at, settings: $typo);
check($ran['out'] === '' && str_contains($ran['err'], 'unknown setting redislock.prefx'), 'a prefix', ran: $ran);
same(0, tool(['run', '--prefix', 'shop:', 'job', 'true'], $at, settings: $typo)['status'], 'unless one is given');
$ran = tool(['doctor', '--json'], $at, settings: $typo, folder: sys_get_temp_dir());
check(isset(json_decode($ran['out'])->findings), 'doctor still runs', ran: $ran);

$lock = (new RedisLock\Client($server->dsn('', 'db=2'), 'redislock:'))->lock('job', 600.0);
$lock->acquire();
$at['REDISLOCK_SERVERS'] = $server->dsn('', 'db=2');
foreach ([['ls'], ['watch', '--until', 'free', 'job'], ['top', '--count', '1']] as $words) {
	$ran = tool($words, ['REDISLOCK_ADMIN_SERVERS' => $server->dsn()] + $at);
	check($ran['status'] === 64 && str_contains($ran['err'], 'database 2'), "$words[0]: another database", ran: $ran);
}
$at['REDISLOCK_ADMIN_SERVERS'] = $server->dsn('', 'db=2&timeout=9');
same(['job'], array_column(tool_json(['ls'], $at), 'name'), 'the same database');
done();
--EXPECTF--
%d checks passed
