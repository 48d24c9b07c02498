--TEST--
redislock run names the holder of a busy lock, if Redis knows it
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$proxy = FaultProxy::before($server);
$client = $server->client(prefix(), timeout: 30.0);
$run = fn (string ...$words) => tool(['run', '-s', $proxy->dsn(), '-E', '42', ...$words, 'echo', 'ran']);
$me = preg_quote(gethostname()) . ' pid ' . getmypid() . ', [\d.]+ m?s';
$says = function (array $ran, string $end, string $what): void {
	$matches = preg_match("/: the command was not run because the lock $end\n\\z/", $ran['err']) === 1;
	check($matches && $ran['status'] === 42 && $ran['out'] === '', $what, ran: $ran);
};

$lock = $client->lock('job', 600.0, label: "import\e[2J");
$lock->acquire();
same(['out' => '', 'err' => '', 'status' => 42], $run('-q', 'job'), '-q prints nothing');
same(0, $proxy->count('inspect'), '-q does not ask for the holder');
$holder = "$me  import\?\[2J";
$says($run('job'), "is already held \(holder: $holder\)", 'the holder, with a printable label');
$says($run('--wait', '0.1', 'job'), "was still held after waiting 0.1 s \(holder: $holder\)", 'after a wait');
$lock->release(minHold: 600.0);
$says($run('job'), "is already held \(finished, but in its minimum hold time: $holder\)", 'a holder that has finished');

$readers = array_map(fn (string|false $label) => $client->lock('shared', 600.0, label: $label), [false, 'export']);
array_map(fn (RedisLock $reader) => $reader->acquireRead(), $readers);
$says($run('shared'), "is already held \(one of 2 holders: $me  export\)", 'readers');

$server->connect()->must('SET', lock_key('foreign'), 'secret');
$says($run('foreign'), 'is already held', 'a holder without details');
$proxy->onCommand('inspect', 'answer', bytes: "-ERR out of order\r\n");
$says($run('job'), 'is already held', 'Redis does not tell');
done();
--EXPECT--
8 checks passed
