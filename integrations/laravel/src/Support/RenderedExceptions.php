<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Support;

use Closure;
use Illuminate\Container\Container;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Http\Exceptions\HttpResponseException;
use Illuminate\Routing\Pipeline;
use ReflectionProperty;

/**
 * Notices that Laravel turns an exception into a response, as it does inside a middleware's $next().
 *
 * Laravel fires no event for that, and the exception handler's callbacks miss an exception that renders itself. But the
 * pipeline always asks the container for that handler.
 *
 * @internal
 */
final class RenderedExceptions
{
	/** From our hook to the pipeline, with room for an application that extends the container. */
	private const DEPTH = 12;

	/**
	 * @param Closure(): void $notice called for each failure
	 * @return Closure(): void stops watching
	 */
	public static function watch(Closure $notice): Closure
	{
		$app = Container::getInstance();
		$hook = static function () use ($notice): void {
			foreach (debug_backtrace(0, self::DEPTH) as $frame) {
				$isRendering = $frame['function'] === 'handleException' && ($frame['class'] ?? '') === Pipeline::class;
				if ($isRendering && self::isFailure($frame['args'][1] ?? null)) {
					$notice();
				}
			}
		};
		$app->beforeResolving(ExceptionHandler::class, $hook);
		return static fn () => self::remove($app, $hook);
	}

	/** abort() can also end a request with a good response. */
	private static function isFailure(mixed $problem): bool
	{
		return !$problem instanceof HttpResponseException || $problem->getResponse()->getStatusCode() >= 400;
	}

	/** The hook slows every use of the container, which has no method to remove it. */
	private static function remove(Container $app, Closure $hook): void
	{
		$property = new ReflectionProperty(Container::class, 'beforeResolvingCallbacks');
		$others = static fn (array $hooks): array => array_filter($hooks, static fn ($one): bool => $one !== $hook);
		$property->setValue($app, array_filter(array_map($others, $property->getValue($app))));
	}
}
