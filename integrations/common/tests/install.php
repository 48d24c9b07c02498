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
foreach (glob("$integrations/worker/src/*.php") as $file) {
	check(class_exists('RedisLock\Worker\\' . basename($file, '.php')), "$file is loaded");
}
// The application gets one copy of the shared classes, which may change with each version.
[$major, $minor, $patch] = explode('.', phpversion('redislock'));
$others = "<$major.$minor.$patch || >=$major." . ($minor + 1);
same($others, $manifest('laravel')['conflict']['redislock/symfony'], 'the conflict of redislock/laravel');
same($others, $manifest('symfony')['conflict']['redislock/laravel'], 'the conflict of redislock/symfony');
// They call internal classes of redislock/pdo, which a minor version may change, and to which a patch version may add.
foreach (['laravel', 'symfony'] as $name) {
	$required = $manifest($name)['require']['redislock/pdo'];
	same("~$major.$minor.$patch", $required, "the redislock/pdo of redislock/$name");
}
done();
exit(Checks::$failed === 0 ? 0 : 1);
