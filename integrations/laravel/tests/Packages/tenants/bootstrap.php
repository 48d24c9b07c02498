<?php

// What the reader of docs/laravel/tenants.md already has. TenantsPageTestCase writes the page's blocks beside it.

declare(strict_types=1);

use App\Models\Wallet;
use App\Models\Workshop;
use Illuminate\Auth\GenericUser;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Bootstrap\LoadConfiguration;
use Illuminate\Foundation\Configuration\Middleware;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Gate;

(require __DIR__ . '/vendor/autoload.php')->addPsr4('App\\', __DIR__ . '/app', prepend: true);

$app = Application::configure(__DIR__)
	->withRouting(web: __DIR__ . '/routes.php', commands: __DIR__ . '/console.php')
	->withMiddleware(static fn (Middleware $middleware) => $middleware->validateCsrfTokens(except: ['*']))
	->withExceptions()
	->create();
$app->afterBootstrapping(LoadConfiguration::class, static fn () => config(require __DIR__ . '/settings.php'));
$app->booting(static fn () => require __DIR__ . '/package.php');
$app->booted(static function (): void {
	Auth::viaRequest('everybody', static fn () => new GenericUser(['id' => 1]));
	Gate::define('update', static fn () => true);
	// This comes between the read and the write of each row.
	$beforeWrite = static function (): void {
		if (getenv('TEST_PAUSE') !== false && @rename(getenv('TEST_PAUSE'), getenv('TEST_PAUSE') . '.begun')) {
			posix_kill(getmypid(), SIGSTOP);
		}
		usleep(20_000);
	};
	Wallet::updating($beforeWrite);
	Workshop::updating($beforeWrite);
});
return $app;
