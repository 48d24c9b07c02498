<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;

/** The calls in which a program with our locks differs from one with Laravel's. Its value is the cache store. */
enum Locks: string
{
	case Ours = 'redislock';
	case Laravels = 'stock';

	/** The program takes no lock, and keeps the default store. */
	case None = '';

	public function install(): void
	{
		config(['cache.default' => $this->value]);
		app()->forgetInstance('cache.store');
	}

	public function job(string $lock, Closure $work, ?Order $order = null): ScriptedJob
	{
		if ($this === self::None) {
			return new ScriptedJob($work, [], $order);
		}
		$middleware = $this === self::Ours ? Fenced::writes($lock) : (new WithoutOverlapping($lock))->shared();
		return new ScriptedJob($work, [$middleware], $order);
	}

	public function run(string $lock, Closure $work): mixed
	{
		return match ($this) {
			self::Ours => Fenced::writes($lock)->run($work),
			self::Laravels => Cache::lock($lock, 600)->block(2, $work),
			self::None => $work(),
		};
	}

	public function routeMiddleware(): string
	{
		app()->instance('lock-order', fn ($request, Closure $next) => $this->run('order:1', fn () => $next($request)));
		return $this === self::Ours ? FencedRoute::using('order:{order}') : 'lock-order';
	}

	public function once(string $id, Closure $work): ?true
	{
		if ($this === self::Ours) {
			return Fenced::once($id, $work);
		}
		return DB::transaction(static function () use ($id, $work): ?true {
			if (DB::table('notes')->insertOrIgnore(['body' => $id]) === 0) {
				return null;
			}
			$work();
			return true;
		});
	}
}
