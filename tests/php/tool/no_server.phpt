--TEST--
The CLI refuses a missing server and a REDISLOCK_PREFIX with the syntax of a .env file, and doctor explains both
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/tool.inc';

$server = RedisServer::start();
$odd = ['REDISLOCK_SERVERS' => $server->dsn(), 'REDISLOCK_PREFIX' => "shop:\r"];
$severities = function (array $variables): array {
	$ran = tool(['doctor', '--json'], $variables, folder: __DIR__);
	$found = array_column(json_decode($ran['out'], true)['findings'], 'severity', 'id');
	$ids = ['no-address', 'prefix-variable', 'ini-differs', 'not-checked'];
	return [$ran['status'], array_intersect_key($found, array_flip($ids))];
};

foreach ([['run', '-q', 'job', 'echo', 'ran'], ['ls'], ['release', '--force', '--yes', 'job']] as $words) {
	$ran = tool($words, $odd);
	$isRefused = [$ran['status'], $ran['out']] === [78, ''] && str_contains($ran['err'], 'has a carriage return');
	check($isRefused, $words[0], ran: $ran);
}
$ran = tool(['run', '--prefix', "shop:\r", 'job', 'echo', 'ran'], $odd);
same([0, "ran\n"], [$ran['status'], $ran['out']], '--prefix may be anything');
$ran = tool(['run', 'job', 'echo', 'ran'], $odd + ['REDISLOCK_CONSOLE' => 'REDISLOCK_SERVERS,REDISLOCK_PREFIX']);
same([0, "ran\n"], [$ran['status'], $ran['out']], "and so may a framework's setting");
same([1, ['prefix-variable' => 'problem']], $severities($odd), 'doctor and the prefix');

$none = ['REDISLOCK_SERVERS' => null, 'REDISLOCK_PREFIX' => null];
same([1, ['no-address' => 'problem']], $severities($none), 'doctor without a server');
$console = ['REDISLOCK_FINDINGS' => '[]'];
same([0, ['not-checked' => 'unknown']], $severities($none + $console), 'an application that needs none');
$own = ['REDISLOCK_SERVERS' => $server->dsn()] + $none + $console;
same([0, []], $severities($own), 'a framework needs no server in php.ini');

mkdir($folder = "$server->dir/conf.d");
file_put_contents("$folder/20-redislock.ini", 'redislock.servers = "redis://:s3"cret@shared.invalid"');
$ran = tool(['doctor'], $none + ['PHP_INI_SCAN_DIR' => $folder], folder: __DIR__);
$isNamed = str_contains($ran['out'], "to $folder/20-redislock.ini, with")
	&& str_contains($ran['out'], "ini-file  $folder/20-redislock.ini has a syntax error");
check($isNamed && !str_contains($ran['out'], 'cret'), 'a quote in the password', ran: $ran);
done();
--EXPECT--
10 checks passed
