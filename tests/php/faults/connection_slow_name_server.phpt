--TEST--
A look-up that is too slow for one call serves the next ones, and the failure names DNS
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/namespace.inc';
if (namespace_command() === null) {
	echo 'skip no network namespace can be made here';
}
?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/name_server.inc';

enter_namespace();

$folder = sys_get_temp_dir() . '/redislock-' . bin2hex(random_bytes(4));
mkdir($folder);
register_shutdown_function(fn () => run_or_fail('rm -r ' . escapeshellarg($folder)));
$names = name_server($folder);
$server = RedisServer::start(tcp: true);
$threads = fn () => count(glob('/proc/self/task/*'));
$before = $threads();
$lock = fn (float $connectTimeout) => (new RedisLock\Client(
	"redis://redis.test:$server->port", prefix(), connectTimeout: $connectTimeout, timeout: 10.0, persistent: false,
))->lock('job');

$begin = hrtime(true);
throws(RedisLock\ConnectionException::class, fn () => $lock(0.05)->acquire(), 'no answer in time');
throws(RedisLock\ConnectionException::class, fn () => $lock(0.05)->acquire(), 'nor for the next one', 'no connection within');
// After a second without an answer, the question is sent once more.
between(1, hrtime(true) - $begin < 1e9 ? 1 : 2, $threads() - $before, 'both wait for the same look-up');
$asked = fn (): int => wait_until(fn () => $names->ask(false) ?: null, 'the thread has sent its question');
$asked();
same(1, $names->ask(true), 'one name was asked for');
wait_until(fn () => $threads() === $before, 'the look-up ends, and nobody waits for it');

// The server for names is silent again, for good.
$names->ask(false);
for ($i = 1; $i <= 3; $i++) {
	$each = $lock(10.0);
	check($each->acquire() > 0, "call $i connects");
	same(true, $each->release(), "call $i: release");
	$server->connect()->must('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
}
check($asked() === 1, 'and has asked anew');

$scheme = is_built_with_tls() ? 'rediss' : 'redis';
$deployments = [
	'one server' => 'redis://one.test',
	'TLS, if it is built in' => "$scheme://tls.test",
	'cluster' => 'redis://node1.test?seed=node2.test:6379',
	'Sentinel' => 'redis://sentinel.test?sentinel=main',
	'quorum' => 'redis://a.test,redis://b.test,redis://c.test',
];
foreach ($deployments as $what => $dsn) {
	foreach ([0.05, 10.0] as $connectTimeout) {
		$each = (new RedisLock\Client($dsn, connectTimeout: $connectTimeout, timeout: 0.1, persistent: false))->lock('job');
		throws(RedisLock\FailureException::class, $each->acquire(...), "$what names the cause", 'DNS', 'connect_timeout and timeout');
	}
}
done();
?>
--EXPECT--
22 checks passed
