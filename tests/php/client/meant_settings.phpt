--TEST--
A client refuses the server or prefix of php.ini if there is a sign that the user meant another
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/process.inc';

$file = tempnam(sys_get_temp_dir(), 'redislock-ini');
$options = getenv('TEST_PHP_EXTRA_ARGS') ?: startup_settings();
putenv("TEST_PHP_EXTRA_ARGS=$options -d log_errors=1 -d error_log=/dev/null -c " . escapeshellarg($file));

// Creating a client or a lock connects to nothing.
$create = function (string $ini, array $variables = [], string $code = 'new RedisLock("a")') use ($file): string {
	file_put_contents($file, $ini);
	$code = "try { $code; echo 'created'; } catch (ValueError \$error) { echo \$error->getMessage(); }";
	return run_php($code, [], $variables)['output'];
};
$refuses = fn (string $text, string $output, string $what) => check(str_contains($output, $text), $what, seen: $output);
$shared = 'redis://:s3cret@shared.invalid';
$named = "redislock.servers = \"$shared\"\n";

foreach (['redislock.prefx', 'redislock.key_prefix', 'redislock.Prefix'] as $name) {
	$refuses("unknown setting $name and names no prefix", $create("$named$name = shop:"), $name);
}
$refuses('unknown setting redislock.prefix... and', $create("{$named}redislock.prefix: a=b"), 'a colon in place of =');
$refuses('unknown setting redislock.prefx', $create("\xEF\xBB\xBFredislock.prefx = a\r\n"), 'saved on Windows');

$own = 'new RedisLock\Client("redis://own.invalid", "own:")';
$variables = ['REDISLOCK_SERVERS' => $shared, 'REDISLOCK_PREFIX' => 'shop:'];
$both = "redislock.servers = \"\${REDISLOCK_SERVERS}\"\nredislock.prefix = \"\${REDISLOCK_PREFIX}\"";
$correct = [
	'no setting' => [''],
	'a comment and other settings' => ["; redislock.server = a\nredislock.timeout = 2\nredis.session.lock_expire = 1"],
	"another extension's setting" => ['redis.local_cache = 1'],
	'a former setting' => ['redislock.quorum_max_ttl = 60'],
	'localhost on purpose' => ["redislock.servers = \"redis://127.0.0.1:6379\"\nredislock.future = 1"],
	'arguments' => ["redislock.server = a\nredislock.prefx = a", $variables, $own],
	'php.ini quotes the variables' => [$both, $variables],
	'another spelling' => [
		'redislock.servers = "redis://127.0.0.1"', ['REDISLOCK_SERVERS' => 'redis://localhost/0?timeout=2'],
	],
	'another login' => [$named, ['REDISLOCK_SERVERS' => 'redis://admin:other@SHARED.invalid:6379']],
	"the command of a console's run" => [
		'redislock.servers = "redis://a.invalid"', $variables + ['REDISLOCK_CONSOLE' => '1'],
	],
];
foreach ($correct as $case => $arguments) {
	same('created', $create(...$arguments), $case);
}

if (on_polyfill()) {
	putenv('TEST_PHP_EXTRA_ARGS=' . getenv('TEST_PHP_EXTRA_ARGS') . ' -d disable_functions=get_cfg_var');
	$refuses('has disabled get_cfg_var()', $create('redislock.prefix = shop:'), 'a shared host');
} else {
	// The polyfill obeys the variables instead.
	$servers = 'Add redislock.servers = "${REDISLOCK_SERVERS}" to php.ini';
	$other = 'redislock.servers = "redis://other.invalid"';
	$output = $create($other, ['REDISLOCK_SERVERS' => $shared]);
	$refuses($servers, $output, 'another server');
	check(!str_contains($output, 's3cret'), 'the message has no password');
	$refuses($servers, $create($named, ['REDISLOCK_SERVERS' => "$shared/1"]), 'another database');
	$refuses($servers, $create($named, ['REDISLOCK_SERVERS' => 'nonsense://']), 'an invalid variable');
	$refuses($servers, $create($other, [], "\$_ENV['REDISLOCK_SERVERS'] = '$shared'; new RedisLock\Client()"), '.env');
	$refuses('Add redislock.prefix = "shop:"', $create($named, $variables), 'another prefix');

	$set = "ini_set('redislock.servers', '$shared'); new RedisLock('a')";
	same('created', $create('redislock.server = a', ['REDISLOCK_SERVERS' => $shared], $set), 'ini_set()');
	$quorum = fn (string ...$hosts) => 'redis://' . implode('.invalid,redis://', $hosts) . '.invalid';
	$ini = 'redislock.servers = "' . $quorum('a', 'b', 'c') . '"';
	same('created', $create($ini, ['REDISLOCK_SERVERS' => $quorum('c', 'a', 'b')]), 'a quorum in another order');
	$refuses($servers, $create($ini, ['REDISLOCK_SERVERS' => $quorum('a', 'b', 'd')]), 'another quorum');
}
unlink($file);
done();
--EXPECTREGEX--
(24|polyfill: 16) checks passed
