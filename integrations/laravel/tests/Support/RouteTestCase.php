<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use App\Models\Counter;
use ArrayObject;
use Closure;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Routing\Route as Registered;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Route;
use LogicException;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\FencedRoute;
use ReflectionProperty;

/** For tests of FencedRoute. Member 1 belongs to counter 1, which has one note. */
abstract class RouteTestCase extends RunTestCase
{
	/** The SQL that the previous holder runs while the request waits for its lock. */
	protected ?string $meanwhile = null;

	/** Returns the name of a middleware that passes the request to the closure. */
	protected static function hook(Closure $work): string
	{
		$name = 'hook' . spl_object_id($work);
		app()->instance($name, static fn ($request, Closure $next) => $next(tap($request, $work)));
		return $name;
	}

	protected function prepare(string $kind = 'sqlite'): static
	{
		$this->useDatabase($kind);
		config(['session.driver' => 'array', 'app.debug' => false]);
		$pdo = $this->database->pdo;
		$pdo->exec('CREATE TABLE members (id INT, counter_id INT, credits INT, password TEXT, deleted_at DATE)');
		$pdo->exec("INSERT INTO members VALUES (1, 1, 0, 'hash', NULL)");
		$pdo->exec("INSERT INTO notes VALUES (1, 'a', 1)");
		// The middleware asks for the cache when it has its names, and is about to take the lock.
		$this->app->beforeResolving('cache', function () use ($pdo): void {
			if ($this->meanwhile !== null) {
				$pdo->exec($this->meanwhile);
				$this->meanwhile = null;
			}
		});
		return $this;
	}

	/** The middleware in $early is listed before the bindings, and that in $others after them. */
	protected function route(
		string|array $names = 'counter:{counter}',
		string $uri = '/{counter}',
		?Closure $action = null,
		array $others = [],
		array $early = [],
	): Registered {
		return Route::post($uri, $action ?? static fn (Counter $counter) => self::add($counter))
			->middleware([...$early, 'api', ...$others, FencedRoute::using($names, wait: 0)]);
	}

	/** Switches to the environment, and collects what FencedRoute logs there, as if the process had just started. */
	protected function collectLogOf(string $environment): ArrayObject
	{
		$this->useEnvironment($environment);
		(new ReflectionProperty(Report::class, 'made'))->setValue(null, []);
		$log = new ArrayObject();
		Event::listen(static function (MessageLogged $event) use ($log): void {
			if (stripos($event->message, 'route') !== false) {
				$log[] = $event->message;
			}
		});
		return $log;
	}

	protected function assertRefused(string $path, string $message): void
	{
		$this->withoutExceptionHandling();
		$this->assertThrows(fn () => $this->postJson($path), LogicException::class, $message);
	}
}
