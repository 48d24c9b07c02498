<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use Closure;
use Illuminate\Routing\Contracts\CallableDispatcher;
use Illuminate\Routing\Contracts\ControllerDispatcher;

/**
 * Calls a closure between the last middleware and the controller. Laravel has no event there, but it asks the container
 * for a dispatcher. The container cannot remove a callback, so each container gets one object of this class.
 *
 * RouteRun uses the closure to confirm the lock's name and the tenant. The closure only runs before the first
 * controller, which is too early if middleware sends an internal request. A parameter that middleware removes with
 * forgetParameter() is not confirmed at all.
 *
 * @internal
 */
final class BeforeController
{
	private ?Closure $pending = null;

	/** Runs $next, and calls $check if that reaches a controller. */
	public static function run(Closure $check, Closure $next): mixed
	{
		$hook = app()->bound(self::class) ? app(self::class) : self::register();
		$outer = $hook->pending;
		$hook->pending = $check;
		try {
			return $next();
		} finally {
			$hook->pending = $outer;
		}
	}

	private static function register(): self
	{
		$hook = new self();
		app()->beforeResolving(ControllerDispatcher::class, $hook->call(...));
		app()->beforeResolving(CallableDispatcher::class, $hook->call(...));
		app()->instance(self::class, $hook);
		return $hook;
	}

	private function call(): void
	{
		$this->pending?->__invoke();
		// Clear the check only after it has returned. If it throws, it must stay pending, because middleware may catch
		// the failure and call $next again.
		$this->pending = null;
	}
}
