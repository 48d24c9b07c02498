--TEST--
redislock run, watch and top keep working when a deployment deletes their files
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start();
$client = $server->client(timeout: 30.0);
$release = "$server->dir/release[1]";
putenv('REDISLOCK_TOOL=' . copy_tool($release));
$environment = ['REDISLOCK_SERVERS' => $server->dsn(), 'REDISLOCK_PREFIX' => 'test:'];
$start = fn (string ...$words) => new Tool($words, $environment, folder: $release);

same(0, tool(['--version'], settings: ['disable_functions' => 'glob'])['status'], 'without glob(), it still starts');

$held = $client->lock('held', 600.0);
$held->acquire();
$waiting = $start('run', '--wait', '300', 'held', 'echo', 'ran');
$running = $start('run', 'running', 'sh', '-c', 'echo started; exec sleep 300');
$watch = $start('watch', 'later', '--until', 'held');
$top = $start('top', '--json', '-i', '0.1', 'later');
array_map(fn (Tool $tool) => $tool->line(), [$running, $watch, $top]);
wait_until(fn () => $client->inspect('held')['waiters'], 'run waits for its lock');
exec('rm -r ' . escapeshellarg($release));

$held->release();
same(['out' => "ran\n", 'err' => '', 'status' => 0], $waiting->end(), 'run starts its job');
$running->signal('TERM');
same(['out' => '', 'err' => '', 'status' => 143], $running->end(), 'run forwards a signal');

$later = $client->lock('later', 600.0);
$later->acquire();
$end = $watch->end();
check($end['status'] === 0 && str_contains($end['out'], 'acquired by'), 'watch sees a new holder', end: $end);
$top->until('"name":"later"');
$top->signal('TERM');
$end = $top->end();
same(['', 143], [$end['err'], $end['status']], 'top shows a new lock, and ends by a signal');
done();
--EXPECT--
5 checks passed
