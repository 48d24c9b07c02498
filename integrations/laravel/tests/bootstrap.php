<?php

// Prepares an application and a Redis for vendor/bin/phpunit. The script ../test prepares its own.

declare(strict_types=1);

use Illuminate\Filesystem\Filesystem;
use RedisLock\Tests\Support\Environment;

require_once __DIR__ . '/../../../tests/php/include/server.inc';
require_once __DIR__ . '/../../../tests/support/Environment.php';

(static function (): void {
	if (!extension_loaded('redislock') || !extension_loaded('redis')) {
		throw new RuntimeException('These tests need the extensions redislock and redis. See CONTRIBUTING.md.');
	}
	// The server's folder is deleted even if PHPUnit is killed, so the other files go there too.
	$redis = $GLOBALS['sharedRedis'] = RedisServer::start(tcp: true);
	$application = "$redis->dir/app";
	$files = new Filesystem();
	$files->copyDirectory(__DIR__ . '/app', $application);
	$folders = ['ini', 'files', 'app/storage/logs', 'app/storage/framework/cache', 'app/storage/framework/views'];
	foreach ($folders as $path) {
		$files->ensureDirectoryExists("$redis->dir/$path");
	}
	symlink(dirname(__DIR__) . '/vendor', "$application/vendor");
	// Laravel does not discover the provider of Composer's root package.
	$providers = $files->json(__DIR__ . '/../composer.json')['extra']['laravel']['providers'];
	$files->put("$application/bootstrap/providers.php", '<?php return ' . var_export($providers, true) . ';');

	$php = Environment::php();
	$files->put("$redis->dir/ini/redislock.ini", implode(preg_grep('~/redislock\.so$~', $php)));
	Environment::export([
		'REDISLOCK_DATABASE_FOLDER' => "$redis->dir/files",
		'TEST_APPLICATION' => $application,
		'TEST_PHP' => implode("\n", $php),
		'TEST_REDIS_PORT' => (string) $redis->port,
		'TEST_REDIS_SOCKET' => $redis->socket,
		'TEST_WORK' => $redis->dir,
	]);
})();
