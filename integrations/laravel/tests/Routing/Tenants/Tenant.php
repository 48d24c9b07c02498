<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing\Tenants;

use Closure;
use Illuminate\Support\Facades\DB;

/** Enters the only tenant, which has its own database and its own locks. */
class Tenant
{
	public function handle($request, Closure $next)
	{
		DB::setDefaultConnection('tenant');
		config(['cache.stores.locks.prefix' => 'tenant:']);
		return $next($request);
	}
}
