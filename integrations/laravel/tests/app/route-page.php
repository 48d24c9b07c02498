<?php

// The application with the database that TEST_DATABASE describes. In PHP-FPM, it serves the route in "?path=", and on
// the command line, it is artisan.

declare(strict_types=1);

use App\Models\Counter;
use Illuminate\Http\Request;
use RedisLock\Tests\Support\WebServer;
use Symfony\Component\Console\Input\ArgvInput;

require __DIR__ . '/vendor/autoload.php';

$_SERVER['APP_ENV'] = 'production';
$app = require __DIR__ . '/bootstrap/app.php';
$app->booted(static function (): void {
	config([
		'database.default' => 'main',
		'database.connections.main' => json_decode(getenv('TEST_DATABASE'), true),
		'redislock.fenced.lease' => (int) ($_GET['ttl'] ?? 3600),
	]);
	Counter::saving(WebServer::pauseHere(...));
});
if (PHP_SAPI === 'cli') {
	exit($app->handleCommand(new ArgvInput()));
}
$app->handleRequest(Request::create($_GET['path'], server: ['HTTP_ACCEPT' => 'application/json']));
