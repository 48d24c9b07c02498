--TEST--
redislock with too few file descriptors: a command works, or exits with 71 and leaves no worker
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start();
$environment = ['REDISLOCK_SERVERS' => $server->dsn()];
// Leaves FREE descriptors, however many this PHP has inherited.
file_put_contents("$server->dir/limit.php", <<<'PHP'
	<?php
	@posix_setrlimit(POSIX_RLIMIT_NOFILE, 200, (int) posix_getrlimit()['hard openfiles']);
	for ($taken = []; $file = @fopen('/dev/null', 're'); $taken[] = $file);
	array_splice($taken, 0, (int) getenv('FREE'));
	PHP);
$limited = fn (int $free, array $words) => tool(
	$words,
	$environment + ['FREE' => (string) $free],
	settings: ['auto_prepend_file' => "$server->dir/limit.php"],
);

foreach ([['ls'], ['inspect', 'job'], ['run', 'job', 'true'], ['top', '--count', '1', '-i', '0.1']] as $words) {
	$ran = [$limited(1, $words), $limited(2, $words)];
	check(array_column($ran, 'status') === [71, 0], "$words[0]: without and with room for a connection", ran: $ran);
}
$ran = $limited(8, ['bench', '-w', '16', '-t', '0.1', '--prefix', $server->dir]);
check($ran['status'] === 71 && str_contains($ran['err'], 'ulimit -n'), 'bench', ran: $ran);
$is_worker = fn (string $file) => str_contains((string) @file_get_contents($file), "--prefix\0$server->dir");
same([], array_filter(glob('/proc/[0-9]*/cmdline'), $is_worker), 'its workers have ended');
$ran = tool(['bench', '-w', '2', '-t', '0.1'], $environment, settings: ['default_socket_timeout' => '0']);
same([0, ''], [$ran['status'], $ran['err']], 'a bench may last longer than default_socket_timeout');
done();
--EXPECT--
7 checks passed
