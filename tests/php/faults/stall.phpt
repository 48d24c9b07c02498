--TEST--
A stall of any length takes three connections and leaves no lock, and the first call after it succeeds
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start(tcp: true);
$redis = $server->connect();
$redis->must('ACL', 'SETUSER', 'worker', 'on', '>secret', '~*', '+@all');
$stalls = ['SIGSTOP' => [fn () => $server->signal('STOP'), fn () => $server->signal('CONT')]];
// Redis 6.0 cannot end a pause.
if (version_compare($redis->info('server')['redis_version'], '6.2', '>=')) {
	$stalls['pause'] = [
		fn () => $redis->must('CLIENT', 'PAUSE', '600000', 'WRITE'),
		fn () => $redis->must('CLIENT', 'UNPAUSE'),
	];
} else {
	echo 'Redis 6.0: ';
}
$dsns = ['unix socket' => $server->dsn(), 'TCP with a login' => $server->tcpDsn('worker:secret')];

foreach ($stalls as $stall => [$begin, $end]) {
	foreach ($dsns as $how => $dsn) {
		$what = "$stall, $how";
		$before = open_descriptors();
		// Both clients use the same connections.
		$patient = new RedisLock\Client($dsn, prefix(), connectTimeout: 30.0, timeout: 30.0);
		$client = new RedisLock\Client($dsn, prefix(), connectTimeout: 0.05, timeout: 0.05);
		($explicit = $patient->lock("$what: explicit", 600.0))->acquire(token: 'owner');
		($automatic = $patient->lock("$what: automatic", 600.0))->acquire();
		$again = $client->lock("$what: again", 600.0);
		$begin();
		$most = $timeouts = 0;
		for ($i = 0; $i < 12; $i++) {
			try {
				($i % 2 ? $again : $client->lock("$what: $i", 600.0))->acquire($i % 3 ? 0.0 : 0.05);
			} catch (RedisLock\ConnectionException | RedisLock\UncertainException $problem) {
				$timeouts += preg_match('/no (answer|connection) within/', $problem->getMessage());
			}
			if ($i === 6) {
				$automatic = null;
				throws(RedisLock\FailureException::class, fn () => $client->release("$what: explicit", 'owner'), $what);
			}
			$most = max($most, open_descriptors() - $before);
		}
		same(12, $timeouts, "$what: each call ends with a timeout");
		between(1, 3, $most, "$what: connections");
		$end();
		check(acquire_briefly($patient->lock("$what: first", 600.0)) > 0, "$what: the first call succeeds");
		if ($stall === 'SIGSTOP' && $how === 'TCP with a login') {
			// The server answered no login, so nothing was sent.
			$patient->release("$what: explicit", 'owner');
		}
		wait_until(fn () => $redis->must('KEYS', prefix() . "$what: *") === [], "$what: nothing stays locked");
	}
}

// Old connections lead nowhere, and new ones reach the server again.
$proxy = FaultProxy::before($server);
$client = $proxy->client(timeout: 0.05);
$patient = $proxy->client(timeout: 30.0);
$before = open_descriptors();
for ($round = 0; $round < 4; $round++) {
	($held = $patient->lock("held $round", 600.0))->acquire();
	$proxy->onCommand('*', 'swallow', times: 0);
	for ($i = 0; $i < 3; $i++) {
		throws(RedisLock\FailureException::class, fn () => $client->lock('dead path')->acquire(), 'a dead path');
	}
	$proxy->clear();
	$held = null;
	wait_until_free("held $round", $redis);
	check(acquire_briefly($patient->lock("next $round"), token: 'owner') > 0, 'a call without a repeat succeeds');
	between(1, 4, open_descriptors() - $before, 'dead connections do not add up');
}
done();
--EXPECTREGEX--
(36|Redis 6\.0: 28) checks passed
