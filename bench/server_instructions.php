<?php
/*
 * Instructions that the server spends on a cycle, for two builds of the extension. Needs valgrind.
 *
 *     php bench/server_instructions.php OLD/redislock.so NEW/redislock.so
 */
declare(strict_types=1);

const CYCLES = 1000;
const WORK = [
	'acquire, release' => '$lock->acquire(); $lock->release();',
	'acquire, renew, release' => '$lock->acquire(); $lock->renew(60.0); $lock->release();',
	'acquire, unconfirmed release' => '$lock->acquire(); $lock->release(confirm: false);',
];

/** Counts only the handling of requests, so that neither start-up nor the server's timer matters. */
function server_instructions(string $extension, string $work, int $cycles): int
{
	$base = sys_get_temp_dir() . '/redislock-bench-' . bin2hex(random_bytes(4));
	$server = proc_open([
		'valgrind', '-q', '--tool=callgrind', "--callgrind-out-file=$base.out", '--toggle-collect=readQueryFromClient',
		getenv('TEST_REDIS_SERVER') ?: 'redis-server', '--port', '0', '--unixsocket', "$base.sock", '--save', '',
	], [1 => ['file', '/dev/null', 'w']], $pipes) ?: throw new RuntimeException('cannot start valgrind');
	while (!file_exists("$base.sock") && proc_get_status($server)['running']) {
		usleep(50_000);
	}
	$code = '$lock = (new RedisLock\Client($argv[1], timeout: 30.0))->lock("job");'
		. "for (\$i = 0; \$i < $cycles; \$i++) { $work }";
	$command = [PHP_BINARY, '-n', '-d', "extension=$extension", '-r', $code, "unix://$base.sock"];
	passthru(implode(' ', array_map(escapeshellarg(...), $command)), $status);
	proc_terminate($server);
	proc_close($server);
	$profile = (string) file_get_contents("$base.out");
	unlink("$base.out");
	if ($status !== 0 || preg_match('/^totals: ([1-9]\d*)/m', $profile, $total) !== 1) {
		throw new RuntimeException("nothing was counted for $extension");
	}
	return (int) $total[1];
}

/** Without the first cycle, which compiles the scripts. */
function per_cycle(string $extension, string $work): float
{
	return (server_instructions($extension, $work, CYCLES + 1) - server_instructions($extension, $work, 1)) / CYCLES;
}

if (!isset($argv[1], $argv[2])) {
	fwrite(STDERR, "usage: php bench/server_instructions.php OLD/redislock.so NEW/redislock.so\n");
	exit(64);
}
foreach (WORK as $name => $work) {
	[$old, $new] = [per_cycle($argv[1], $work), per_cycle($argv[2], $work)];
	printf("%-30s %8.0f %8.0f  %.3f\n", $name, $old, $new, $new / $old);
}
