--TEST--
redislock doctor points out a "#" comment that PHP has read as part of a setting
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start(['appendonly' => 'yes']);

/** Returns the findings about php.ini, by the number of their line. */
$examine = function (array $lines, string $environment = '') use ($server): array {
	file_put_contents($ini = "$server->dir/php.ini", implode("\n", $lines) . "\n");
	$words = ['-c', $ini, tool_program(), 'doctor', '--json', '--servers', $server->dsn(), '--path', $server->dir];
	$command = php_command() . ' ' . implode(' ', array_map(escapeshellarg(...), $words));
	$output = (string) shell_exec("$environment $command 2>/dev/null");
	check(!str_contains($output, 's3cret'), 'no password is printed');
	$found = [];
	// PHP's own warnings may come first.
	foreach (json_decode(strstr($output, '{"ok"'), true)['findings'] as $finding) {
		if (preg_match('~php\.ini, line (\d+):~', $finding['what'], $line) === 1) {
			$found[$line[1]] = "$finding[severity] $finding[id] $finding[what] $finding[remedy]";
		}
	}
	return $found;
};
$prefixes = fn (array $values) => array_map(fn (string $value) => "redislock.prefix = $value", $values);

$comments = [
	'shop: # production', 'shop:	#production', 'shop:# production', "'shop:' # production", '"shop:"#production',
	'# empty', '"a#b" # production', '${HOME} # production', '"shop:" #', '"shop:"  # production',
];
// A console passes the application's own prefix, and its findings.
foreach (['', 'REDISLOCK_PREFIX=app: REDISLOCK_FINDINGS=[]'] as $environment) {
	$found = $examine($prefixes($comments), $environment);
	same(range(1, count($comments)), array_keys($found), "each comment after a prefix is found: $environment");
	check(
		preg_match('~^warning ini-comment .* "shop:# production".* with ";"~', (string) end($found)) === 1,
		'with the prefix that is in effect, and a remedy',
		found: end($found),
	);
}

$deliberate = ['"shop: # one"', "'a #b'", 'shop#1:', '#shop:', 'shop# ; one', '"shop:" ; see # 3', '"a\" #b"', 'shop#'];
same([], $examine($prefixes($deliberate)), 'a prefix may contain "#"');
same([], $examine($prefixes(['"old:" # production', '"shop:"'])), 'a line that a later line replaces has no effect');

$expected = [
	'redislock.servers = "redis://:s3cret@h" # main' => '~^warning ini-comment .* DSN invalid~',
	'redislock.persistent = "on" # faster' => '~^warning ini-comment .* turns the setting off~',
	'redislock.stats = 1 # for metrics' => '~^hint ini-comment ~',
	'redislock.idle_timeout = 5 # seconds' => '~^problem ini-value .* with ";"~',
];
$found = $examine(array_keys($expected));
foreach (array_keys($expected) as $index => $line) {
	check(preg_match($expected[$line], $found[$index + 1] ?? '') === 1, $line, found: $found);
}
$found = $examine(['redislock.retry_for = 5 # seconds'], 'REDISLOCK_TIMEOUTS=\'{"retry_for":2}\'');
check(str_contains($found[1] ?? '', 'so PHP uses 10'), "an application's value is not taken for PHP's", found: $found);
done();
--EXPECT--
17 checks passed
