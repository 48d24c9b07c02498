<?php
declare(strict_types=1);

use Illuminate\Foundation\Application;
use Illuminate\Foundation\Configuration\Exceptions;
use Illuminate\Foundation\Configuration\Middleware;
use Illuminate\Support\Carbon;

// Two schedulers that a test starts shall be in the same minute.
if (($now = getenv('TEST_NOW')) !== false) {
	Carbon::setTestNow($now);
}

if (getenv('TEST_SURVIVE_TIMEOUT')) {
	Illuminate\Queue\Worker::$killOnTimeout = false;
}

return Application::configure(basePath: dirname(__DIR__))
	->withRouting(api: getenv('TEST_ROUTES') ?: null, apiPrefix: '', commands: __DIR__ . '/../routes/console.php')
	->withMiddleware(static function (Middleware $middleware): void {
	})
	->withExceptions(static function (Exceptions $exceptions): void {
	})
	->create();
