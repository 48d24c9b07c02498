<?php

/*
 * An application whose tenant's middleware has the place that the first argument describes in JSON. It prints the
 * order of each route's middleware, and the database from which each route gets the user of one session.
 */

declare(strict_types=1);

use Illuminate\Contracts\Http\Kernel;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Auth\User;
use Illuminate\Foundation\Configuration\Middleware;
use Illuminate\Http\Request;
use Illuminate\Routing\Middleware\SubstituteBindings;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Tests\Recipes;
use RedisLock\Laravel\Tests\Routing\Tenants\Tenant;
use RedisLock\Pdo\Schema;

require 'vendor/autoload.php';
require __DIR__ . '/../../Recipes/requests.php';
require __DIR__ . '/Tenant.php';
require __DIR__ . '/LateTenant.php';

$_SERVER['APP_ENV'] = 'local';
$place = json_decode($argv[1], true);
$app = Application::configure(getcwd())
	->withRouting(using: static function () use ($place): void {
		Recipes\showMiddlewareOrder();
		$user = static fn (): string => Auth::user()->name;
		Route::get('/login', static fn () => Auth::loginUsingId(1)->name)->middleware('web');
		Route::get('/plain', $user)->middleware($place['route']);
		Route::get('/locked', $user)->middleware([...$place['route'], FencedRoute::using('user:{@user}')]);
		Route::get('/other', $user)->middleware($place['other'] ?? $place['route']);
	})
	->withMiddleware(static function (Middleware $middleware) use ($place): void {
		$middleware->alias(['tenant' => Tenant::class]);
		foreach ($place['calls'] ?? [] as $method => $arguments) {
			$middleware->$method(...$arguments);
		}
		foreach ($place['priorities'] ?? [] as $class) {
			$middleware->prependToPriorityList(before: SubstituteBindings::class, prepend: $class);
		}
	})
	->withExceptions()
	->create();
$app->booted(static function () use ($app, $place): void {
	$database = ['driver' => 'sqlite', 'database' => ':memory:'];
	config([
		'session.driver' => 'array',
		'auth.providers.users.model' => User::class,
		'database.connections' => ['central' => $database, 'tenant' => $database],
		'cache.stores.locks' => ['driver' => 'redis', 'connection' => 'default'],
		'redislock.store' => 'locks',
		'redislock.fence_connections' => ['central', 'tenant'],
	]);
	// A package's provider calls the kernel, as stancl/tenancy's does, or the router.
	foreach ($place['package'] ?? [] as $method => $arguments) {
		$app->make($method === 'pushMiddlewareToGroup' ? 'router' : Kernel::class)->$method(...$arguments);
	}
});

$kernel = $app->make(Kernel::class);
$order = $kernel->handle(Request::create('/middleware-order'))->getContent();

foreach (['central', 'tenant'] as $name) {
	Schema::create(DB::connection($name)->getPdo());
	DB::connection($name)->statement('CREATE TABLE users (id INTEGER PRIMARY KEY, name, email, password)');
	$hash = password_hash($name, PASSWORD_BCRYPT, ['cost' => 4]);
	DB::connection($name)->table('users')->insert(['id' => 1, 'name' => $name, 'email' => 'a', 'password' => $hash]);
}
config(['hashing.rehash_on_login' => false]);
$cookies = [];
$answers = [];
foreach (isset($place['password']) ? ['plain', 'locked'] : ['login', 'plain', 'locked', 'other'] as $path) {
	config(['database.default' => 'central', 'cache.stores.locks.prefix' => 'central:']);
	Auth::forgetGuards();
	session()->flush();
	$server = ['HTTP_ACCEPT' => 'application/json', 'PHP_AUTH_USER' => 'a', 'PHP_AUTH_PW' => $place['password'] ?? ''];
	$response = $kernel->handle(Request::create("/$path", cookies: $cookies, server: $server));
	foreach ($path === 'login' ? $response->headers->getCookies() : [] as $cookie) {
		$cookies[$cookie->getName()] = $cookie->getValue();
	}
	$answers[$path] = $response->exception?->getMessage() ?? $response->getContent();
}
echo json_encode(['order' => array_merge(...json_decode($order, true)), ...$answers]);
