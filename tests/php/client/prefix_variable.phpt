--TEST--
A REDISLOCK_PREFIX with the syntax of a .env file is refused at the first call to Redis, and any other source is not
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/shared.inc';
require_once __DIR__ . '/../include/process.inc';

$file = tempnam(sys_get_temp_dir(), 'redislock-ini');
$options = getenv('TEST_PHP_EXTRA_ARGS') ?: startup_settings();
putenv("TEST_PHP_EXTRA_ARGS=$options -c " . escapeshellarg($file));

$lock = function (string $ini, array $variables, string $arguments = '', string $before = '') use ($file): string {
	file_put_contents($file, 'redislock.servers = "' . shared_dsn() . "\"\nredislock.prefix = $ini\n");
	$code = '$client = new RedisLock\Client(' . $arguments . '); $lock = $client->lock(uniqid()); echo "created ";
		try { $lock->acquire() or exit; echo json_encode(RedisLock\Internal::settings($client)["prefix"]); }
		catch (RedisLock\RedisLockError $error) { echo $error->getMessage(); }';
	return run_php($before . $code, [], $variables)['output'];
};
$quoted = '"${REDISLOCK_PREFIX}"';

$causes = [
	'"shop:"' => 'begins or ends with a quote',
	"'shop:'" => 'begins or ends with a quote',
	'"shop:" # the shop' => 'begins or ends with a quote',
	'shop":"' => 'begins or ends with a quote',
	"shop:\r" => 'has a carriage return',
	"shop:\n" => 'has a carriage return or a line break',
	'shop: # the shop' => 'has a # comment',
	"shop:\t#the shop" => 'has a # comment',
	'# none' => 'has a # comment',
	'shop: ' => 'begins or ends with a blank',
	' shop:' => 'begins or ends with a blank',
	'${APP_NAME}:' => 'has a $, as in a variable that was not expanded',
	'$APP:' => 'has a $',
	'shop:$(hostname):' => 'has a $',
	'shop$' => 'has a $',
];
foreach ($causes as $value => $cause) {
	$output = $lock($quoted, ['REDISLOCK_PREFIX' => $value]);
	$expected = "created The environment variable REDISLOCK_PREFIX $cause";
	check(str_starts_with($output, $expected), json_encode($value), seen: $output);
}
$odd = ['REDISLOCK_PREFIX' => '"shop:"'];
check(str_contains($lock('"shop:"', $odd), 'begins or ends with a quote'), 'php.ini has the clean prefix');
$console = ['REDISLOCK_CONSOLE' => 'REDISLOCK_SERVERS'];
check(str_contains($lock($quoted, $odd + $console), 'begins or ends with a quote'), 'a console has only passed it on');

// PHP-FPM hides its environment from its workers, after it has expanded php.ini.
$hide = 'putenv("REDISLOCK_PREFIX"); unset($_SERVER["REDISLOCK_PREFIX"], $_ENV["REDISLOCK_PREFIX"]);';
check(str_contains($lock($quoted, $odd, before: $hide), 'with a quote'), 'a variable that is hidden after the start');
$output = $lock('"${REDISLOCK_PREFIX}locks:"', $odd, before: $hide);
check(str_contains($output, 'with a quote'), 'as a part of the prefix', seen: $output);
same('created "shop:"', $lock('"shop:"', $odd, before: $hide), 'a hidden variable that php.ini does not use');

foreach (['shop:', 'my shop:', "joe's:", 'shop#1:', '#1:', '{shop}:'] as $value) {
	same('created ' . json_encode($value), $lock($quoted, ['REDISLOCK_PREFIX' => $value]), $value);
}
same('created "a$b:"', $lock("'a\$b:'", []), 'a $ in php.ini');
$kept = 'created ' . json_encode('"shop:"');
same($kept, $lock('\'"shop:"\'', []), 'a literal in php.ini');
same($kept, $lock('"other:"', $odd, 'prefix: \'"shop:"\''), 'an argument');
same($kept, $lock($quoted, $odd + ['REDISLOCK_CONSOLE' => 'REDISLOCK_PREFIX']), "a framework's setting");
unlink($file);
done();
--EXPECTF--
%S30 checks passed
