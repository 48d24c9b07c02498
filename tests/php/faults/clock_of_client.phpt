--TEST--
The wall clock of this machine is set by an hour: leases and waits do not notice
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif_slow.inc';
require __DIR__ . '/clock.inc';
c_compiler() !== null || die('skip needs a C compiler');
?>
--FILE--
<?php
require __DIR__ . '/../quorum/quorum.inc';
require __DIR__ . '/clock.inc';
require __DIR__ . '/../include/timed.inc';

$server = RedisServer::start();
$redis = $server->connect();
// Only a quorum shows the clock of the extension. The polyfill has no quorum, and uses the clock of PHP.
$quorum = extension_loaded('redislock') ? Quorum::start(3) : null;
$clock = new WallClock();
$worker = $clock->inPhp(fn () => new Worker(<<<'PHP'
	$client = new RedisLock\Client($argument[0], prefix());
	$onQuorum = $argument[1] === null ? null : (new RedisLock\Client($argument[1], prefix()))->lock('clock', 60.0);
	$lock = $client->lock('job', 100.0);
	$short = $client->lock('short', 1.0);
	$seconds = function (callable $call): array {
		$begin = hrtime(true);
		$result = $call();
		return [$result, (hrtime(true) - $begin) / 1e9];
	};
	$answers = [
		'clock' => fn () => $onQuorum->acquire(60.0) && $onQuorum->release(),
		'time' => fn () => microtime(true),
		'acquire' => fn () => $lock->acquire(),
		'state' => fn () => [$lock->isHeld(), $lock->remaining()],
		'renew' => fn () => $lock->renew(),
		'release' => fn () => $lock->release(),
		'short' => fn () => $short->acquire(60.0),
		'short state' => fn () => [$short->isHeld(), $short->remaining()],
		'wait' => fn () => $seconds(fn () => $client->lock('held')->acquire(1.0)),
	];
	while (($question = hear()) !== 'end') {
		tell($answers[$question]());
	}
	PHP, [$server->dsn(), $quorum?->dsns()]));
$ahead = fn () => $quorum === null
	? $worker->ask('time') - microtime(true)
	: clock_of_extension($quorum, fn () => $worker->ask('clock'));

$server->client(prefix())->lock('held', 600.0, false)->acquire();
between(-60, 60, $ahead(), 'at first its clock is right');
$last = 0;
foreach (['-3600' => -3600, '+7200' => 7200, '+0' => 0] as $offset => $seconds) {
	$clock->set(0);
	$fence = $worker->ask('acquire');
	check($fence > $last, "$offset: acquired, with a larger fence");
	$last = $fence;
	check($worker->ask('short') > 0, "$offset: a short lease");
	$clock->set($seconds);
	between($seconds - 60, $seconds + 60, $ahead(), "$offset: its wall clock is set");
	[$held, $remaining] = $worker->ask('state');
	same(true, $held, "$offset: the lock is held");
	between(50.0, 99.0, $remaining, "$offset: and what remains is what it was");
	same(true, $worker->ask('renew'), "$offset: it can be renewed");
	between(80.0, 99.0, $worker->ask('state')[1], "$offset: for its whole lease");
	wait_until(fn () => $worker->ask('short state') === [false, 0.0], "$offset: the short lease ends", 10.0);
	[$result, $time] = $worker->ask('wait');
	same(null, $result, "$offset: a wait in vain");
	lasts(0.9, 6.0, $time, "$offset: ends on time");
	same(true, $worker->ask('release'), "$offset: given back");
}
$worker->tell('end');
same(['output' => '', 'status' => 0], $worker->end(), 'it ends well');
done();
?>
--EXPECT--
32 checks passed
