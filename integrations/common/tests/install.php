<?php

// "manifest" prints the composer.json of an application with both framework packages. "check" runs in that application.

declare(strict_types=1);

require __DIR__ . '/../../../tests/php/include/check.inc';

$integrations = dirname(__DIR__, 2);
$manifest = fn ($name) => json_decode(file_get_contents("$integrations/$name/composer.json"), true);
if ($argv[1] === 'manifest') {
	$required = array_keys($manifest('laravel')['require'] + $manifest('symfony')['require']);
	echo json_encode([
		'repositories' => [['type' => 'path', 'url' => "$integrations/*"], ['packagist.org' => false]],
		'require' => ['redislock/laravel' => '@dev', 'redislock/symfony' => '@dev'],
		'replace' => array_fill_keys(preg_grep('~^(?!redislock/).*/~', $required), '*'),
	]);
	exit;
}

$loader = require 'vendor/autoload.php';
same(true, $loader->isClassMapAuthoritative(), 'only the class map counts');
$source = "$integrations/common/src/";
foreach (glob("$source*/*.php") as $file) {
	check(class_exists('RedisLock\Common\\' . strtr(substr($file, strlen($source), -4), '/', '\\')), "$file is loaded");
}
// The packages call each other's internal classes, which may change with each version.
foreach (['laravel' => ['common', 'pdo'], 'symfony' => ['common', 'pdo'], 'common' => ['pdo']] as $name => $needed) {
	foreach ($needed as $other) {
		$required = $manifest($name)['require']["redislock/$other"];
		same(phpversion('redislock'), $required, "the redislock/$other of redislock/$name");
	}
}
// These refuse an older extension when they start, so Composer must not choose them beside one.
$minor = implode('.', array_slice(explode('.', phpversion('redislock')), 0, 2));
foreach (['laravel', 'symfony', 'common', 'cli'] as $name) {
	same("^$minor", $manifest($name)['require']['ext-redislock'], "the extension of redislock/$name");
}
done();
exit(Checks::$failed === 0 ? 0 : 1);
