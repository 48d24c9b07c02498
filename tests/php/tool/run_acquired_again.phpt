--TEST--
redislock run acquires a lock again that Redis has lost, and its limits still count from the start
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/lost_lock.inc';

$server = RedisServer::start();
$client = $server->client(prefix(), timeout: 30.0);

// The snapshot has the fencing token of an earlier run.
$client->lock('twice')->synchronized(fn () => null);
$server->connect()->must('SAVE');

$twice = start_job($server->dsn(), 'twice');
$hold = start_job($server->dsn(), 'hold', ['--at-least', '600']);
$heldSince = hrtime(true);
$short = start_job($server->dsn(), 'short', ['--at-least', '900'], ttl: 600);
$shortSince = hrtime(true);
$broken = start_job($server->dsn(), 'broken');
$fifo = "$server->dir/fifo";
posix_mkfifo($fifo, 0600);
$parent = start_job($server->dsn(), 'background', ttl: 600, before: "timeout 60 cat $fifo >/dev/null 2>&1 &");
$bound = start_job($server->dsn(), 'bound', ['--max-time', '5']);
$boundSince = hrtime(true);
$server->restart();
array_map(fn (Tool $tool) => $tool->until('so it was acquired again', 2), [$twice, $hold, $bound, $broken]);

$hold->type("0\n");
same(0, $hold->end()['status'], 'a job with --at-least succeeds');
$left = 600 - (hrtime(true) - $heldSince) / 1e9;
between(500, $left + 0.5, $client->inspect('hold')['remaining'], 'its hold counts from the first acquisition');

// These two end long before their first renewal.
$short->type("0\n");
same(0, $short->end()['status'], 'a loss that only the release finds');
$left = 900 - (hrtime(true) - $shortSince) / 1e9;
between(800, $left + 0.5, $client->inspect('short')['remaining'], 'that job gets its hold too');
$parent->type("3\n");
same(3, $parent->end()['status'], 'a loss that only the hand-over finds does not keep the caller waiting');
same(true, $client->inspect('background')['held'], 'the background process holds that lock');
file_put_contents($fifo, '');
wait_until(fn () => !$client->inspect('background')['held'], 'it releases that lock');

forget_lock($server, 'twice');
$client->forceRelease('broken');
$twice->until('so it was acquired again', 2);
$twice->type("3\n");
same([3, false], [$twice->end()['status'], $client->inspect('twice')['held']], 'two losses do not change the status');
is_terminated($broken, 'a lock that is broken after it was acquired again', 'taken or broken');

// The last renewal sets when the lock ends, which is 5 + 8 s after the start.
$bound->until('reached --max-time', 2);
$latest = 0.0;
wait_until(function () use ($server, $boundSince, &$latest): bool {
	$elapsed = (hrtime(true) - $boundSince) / 1e9;
	$left = $server->connect()->must('PTTL', lock_key('bound')) / 1000;
	$latest = $left > 0 ? max($latest, $elapsed + $left) : $latest;
	return $left < 0;
}, 'the lock of the job with --max-time ends', every: 0.05);
between(8, 14, $latest, '--max-time counts from the first acquisition');
is_terminated($bound, '--max-time still ends the job', '');
done();
--EXPECT--
16 checks passed
