<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Support;

use Closure;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Events\Dispatcher as StockDispatcher;
use ReflectionProperty;

/**
 * Adds and removes a short-lived wildcard listener. Laravel would forget for every event which patterns it matches, and
 * so compare each event with each pattern again after every lock.
 *
 * @internal
 */
final class WildcardListeners
{
	/** Searching more events than these for each lock would cost more than it saves. */
	private const MAX_EVENTS = 50;

	public static function listen(?Dispatcher $events, string $pattern, Closure $listener): void
	{
		self::keepOtherMatches($events, $pattern, static fn () => $events?->listen($pattern, $listener));
	}

	public static function forget(?Dispatcher $events, string $pattern): void
	{
		self::keepOtherMatches($events, $pattern, static fn () => $events?->forget($pattern));
	}

	private static function keepOtherMatches(?Dispatcher $events, string $pattern, Closure $change): void
	{
		$cache = new ReflectionProperty(StockDispatcher::class, 'wildcardsCache');
		$matches = get_debug_type($events) === StockDispatcher::class ? $cache->getValue($events) : null;
		if ($matches === null || count($matches) > self::MAX_EVENTS) {
			$change();
			return;
		}
		$regex = '/^' . str_replace('\*', '.*', preg_quote($pattern, '/')) . '/s';
		foreach (preg_grep($regex, array_keys($matches)) ?: [] as $event) {
			unset($matches[$event]);
		}
		// Empty it first, because forget() searches it slowly.
		$cache->setValue($events, []);
		$change();
		$cache->setValue($events, $matches);
	}
}
