<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Boot;

use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Http\Request;
use Illuminate\Routing\Events\RouteMatched;
use Illuminate\Routing\Middleware\SubstituteBindings;
use Illuminate\Routing\Router;
use RedisLock\Laravel\Routing\Placement;
use RedisLock\Laravel\Support\Mock;
use RedisLock\Laravel\UserReload\BeforeLock;
use RedisLock\Laravel\UserReload\RouteUsers;

/**
 * Listens to the router's events, in order to prepare a request whose route has a lock.
 *
 * FencedRoute is moved before the bindings during a request. The other middleware is never reordered, even after
 * priority(). route:list shows FencedRoute where the application has listed it.
 *
 * @internal
 */
final class RouteListeners
{
	/** @param class-string $middleware the route middleware that takes the lock */
	public static function register(Dispatcher $events, string $middleware): void
	{
		$events->listen(RouteMatched::class, static fn (RouteMatched $event) => self::place($middleware, $event));
		if (app()->runningInConsole()) {
			// Look for a user when the request is bound. Only in a test is there a user that early.
			app()->rebinding('request', static function ($app, mixed $request): void {
				// Ignore any application but the current one. Octane also gives its original application a request,
				// while the current application is an emptied copy.
				if ($request instanceof Request && $app === app() && $app->resolved('auth')) {
					BeforeLock::rememberUsers($request, RouteUsers::usersOfGuards());
				}
			});
		}
	}

	/**
	 * Moves the lock's middleware before the bindings. Every request passes here, so no further class is loaded unless
	 * the route has a lock.
	 *
	 * @param class-string $middleware
	 */
	private static function place(string $middleware, RouteMatched $event): void
	{
		$router = app('router');
		if (!$router instanceof Router || Mock::is($router)) {
			return;
		}
		// Edit the router's priority list directly. The kernel's method would also reset the middleware groups, and so
		// remove what other providers have added to them.
		$place = array_search(SubstituteBindings::class, array_values($router->middlewarePriority), true);
		if ($place !== false && !in_array($middleware, $router->middlewarePriority, true)) {
			array_splice($router->middlewarePriority, $place, 0, $middleware);
		}
		// Refuse a changed order before any middleware runs in it. FencedRoute checks again, and then also sees nested
		// groups and the controller's middleware. Gathering all middleware here would make the route ignore any
		// middleware that later listeners add.
		$listed = array_filter((array) $event->route->middleware(), is_string(...));
		$aliases = $router->getMiddleware();
		foreach ($listed as $name) {
			foreach ($router->getMiddlewareGroups()[$name] ?? [$name] as $one) {
				$class = is_string($one) ? explode(':', $one)[0] : '';
				if (($aliases[$class] ?? $class) === $middleware) {
					(new Placement($middleware))->refuseReordering($event->route, $listed);
					BeforeLock::begin($event->request);
					return;
				}
			}
		}
	}
}
