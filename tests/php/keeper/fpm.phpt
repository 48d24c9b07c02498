--TEST--
PHP-FPM: a worker that kept a lock serves the next requests, and nothing is renewed after the request that wanted it
--EXTENSIONS--
redislock
posix
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif_slow.inc';
require __DIR__ . '/../faults/fpm.inc';
if (fpm_binary() === null) {
	echo 'skip no php-fpm of this version';
}
?>
--ENV--
USE_TRACKED_ALLOC=1
--FILE--
<?php
require __DIR__ . '/kept.inc';
require __DIR__ . '/../faults/fpm.inc';

// What PHP itself leaves when it ends like this, LeakSanitizer would report, and not us.
putenv('ASAN_OPTIONS=' . getenv('ASAN_OPTIONS') . ':detect_leaks=0');
$fpm = new Fpm('require_once ' . var_export(__DIR__ . '/kept.inc', true) . <<<'PHP'
	;
	ini_set('display_errors', '0');
	$lock = client()->lock($_GET['name'], 2.5, (bool) $_GET['auto'], renewFor: 3600.0);
	$lock->acquire();
	switch ($_GET['then']) {
		case 'works':
			usleep(5_000_000);
			break;
		case 'loops':
			set_time_limit(1);
			$lock->guard(function () { while (true); }, grace: 0.0);
		case 'stays in a fiber':
			$fiber = new Fiber(fn () => $lock->guard(fn () => Fiber::suspend(), grace: 0.0));
			$fiber->start();
	}
	echo json_encode([getmypid(), threads(), $lock->isHeld(), posix_getppid() > 1 ? count(glob('/proc/' . posix_getppid() . '/task/*')) : 0]);
	PHP, ['pm.max_requests' => '6']);
$get = fn (string $name, string $then = '', int $auto = 1) => json_decode((string) $fpm->get(['name' => $name, 'then' => $then, 'auto' => $auto]), true);

$first = $get('a', 'works');
same([2, true, 1], array_slice($first, 1), 'kept for two leases, by a thread of the worker and none of the master');
wait_until_free('a', seconds: 1.5);
foreach (['loops', 'stays in a fiber'] as $then) {
	$get($then, $then);
	wait_until_free($then, seconds: 1.5);
}
$again = $get('left', auto: 0);
same([$first[0], 2, true], array_slice($again, 0, 3), 'the same worker, with one thread');
wait_until_free('left', seconds: 10.0);
same($first[0], $get('a')[0], 'and again');
$get('a');
check($get('a')[0] !== $first[0], 'another worker takes its place');
check(!preg_match('/SIG(SEGV|ABRT|BUS)/', $fpm->log()), 'no worker crashed', log: $fpm->log());
done();
?>
--EXPECT--
5 checks passed
