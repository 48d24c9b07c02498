--TEST--
renewFor: the lease renews itself while the lock is held, for that long at most, and through what Redis does meanwhile
--EXTENSIONS--
redislock
posix
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/kept.inc';

$server = RedisServer::start(['save' => '3600 1000000']);
$redis = $server->connect();
$client = $server->client(prefix());
$renewals = fn () => $client->lock('x')::stats()['renewed'];
$ttl = function (string $name) use (&$redis) {
	return $redis->must('PTTL', lock_key($name));
};

// Nobody who does not ask for it pays for it.
$threads = threads();
$client->lock('plain')->synchronized(fn () => true, grace: 0.0);
$lock = $client->lock('kept', 2.0, renewFor: 3600.0);
same($threads, threads(), 'no thread before the first lock is acquired that needs one');
$fence = $lock->acquire();
$many = array_map(fn (int $i) => $client->lock("many $i", 2.0, renewFor: 3600.0), range(1, 300));
check(!in_array(null, array_map(fn (RedisLock $lock) => $lock->acquire(), $many), true), '300 more locks');
same($threads + 1, threads(), 'one thread for all');

$all = [$lock, ...$many];
$held = fn () => count(array_filter($all, fn (RedisLock $lock) => $lock->isHeld()));
$before = $renewals();
$reads = (int) $redis->info('stats')['total_reads_processed'];
wait_until(fn () => $renewals() >= $before + 4 * 301, 'each was renewed four times');
$reads = (int) $redis->info('stats')['total_reads_processed'] - $reads;
same([301, $fence], [$held(), $lock->fence()], 'all are held after more than a lease');
between(1, 240, $reads, 'many of them are renewed with one write');
same(null, $client->lock('kept')->acquire(), 'nobody else gets it');
unset($many, $all);

// What Redis does meanwhile, while a lease of 3 s is kept.
$long = $client->lock('long', 3.0, renewFor: 3600.0);
$long->acquire();
$ways = [
	'all connections are closed' => fn () => $redis->must('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes'),
	'the scripts are forgotten' => fn () => $redis->must('SCRIPT', 'FLUSH'),
	'a restart with the data' => function () use ($server, &$redis) {
		$redis->must('SAVE');
		$server->restart();
		$redis = $server->connect();
	},
	'it hangs for a moment' => function () use ($server) {
		$server->signal('STOP');
		usleep(300_000);
		$server->signal('CONT');
	},
];
foreach ($ways as $way => $happens) {
	$happens();
	$before = $renewals();
	wait_until(fn () => $renewals() > $before && $ttl('long') > 2800, "$way: renewed");
	same(true, $long->isHeld(), "$way: held");
}
same(true, $long->release(), 'and still ours');

// The end of the keeping.
$lock = $client->lock('ends', 1.5, renewFor: 2.0);
$begun = hrtime(true);
$lock->acquire();
wait_until(fn () => !$lock->isHeld(), 'the lease ends');
between(2.0, INF, (hrtime(true) - $begun) / 1e9, 'held as long as it was to be renewed');
between(-2, 500, $ttl('ends'), 'and Redis has it not much longer');
// It does not begin anew with each upgrade(), which is refused while others read.
$other = $client->lock('read', 600.0);
$other->acquireRead();
$lock = $client->lock('read', 0.6, renewFor: 1.0);
$begun = hrtime(true);
$lock->acquireRead();
while ($lock->isHeld() && hrtime(true) < $begun + 30e9) {
	$lock->upgrade();
	// Time for a renewal between two of them.
	usleep(50_000);
}
same(false, $lock->isHeld(), 'nor longer because of upgrade()');
foreach (['release', 'detach', 'destructor'] as $way) {
	$lock = $client->lock($way, $way === 'detach' ? 1.0 : 600.0, renewFor: 3600.0);
	$token = $lock->acquire() ? $lock->token() : null;
	usleep(150_000);
	match ($way) {
		'release' => $lock->release(),
		'detach' => $lock->detach(),
		'destructor' => $lock = null,
	};
	$before = $redis->expiresAt(lock_key($way));
	if ($way === 'detach') {
		wait_until(fn () => $redis->must('EXISTS', lock_key($way)) === 0, 'the lease of a detached lock ends');
	} else {
		wait_until_free($way, $redis);
	}
}
$lock = $client->lock('attached', 0.9, renewFor: 60.0);
$lock->acquire();
$other = $client->lock('attached', 0.9, renewFor: 60.0);
$other->attach($lock->detach());
usleep(1_200_000);
same([false, true, true], [$lock->isHeld(), $other->isHeld(), $other->release()], 'who attaches renews, too');

// A process that cannot have a thread takes no lock. Root may have as many as it likes.
$code = <<<'PHP'
	chmod(dirname($argument), 0755);
	chmod($argument, 0777);
	$client = new RedisLock\Client("unix://$argument", prefix());
	posix_setrlimit(POSIX_RLIMIT_NPROC, 1, 1);
	if (posix_getuid() === 0) {
		posix_setuid(65533);
	}
	try {
		$client->lock('none', 600.0, false, renewFor: 600.0)->acquire();
	} catch (RedisLock\RedisLockException $thrown) {
		tell($thrown->getMessage());
	}
	PHP;
$said = (new Worker($code, $server->socket))->hear();
check(str_contains($said, 'could not start the background thread'), 'no thread: it says so', said: $said);
same(0, $redis->must('EXISTS', lock_key('none')), 'and has taken nothing');
foreach ([0.5, -1.0, NAN, INF, 1e9] as $bad) {
	throws(ValueError::class, fn () => $client->lock('bad', 1.0, renewFor: $bad), 'renewFor ' . number($bad), 'renewFor');
}
done();
?>
--EXPECT--
22 checks passed
