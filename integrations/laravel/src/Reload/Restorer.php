<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Queue\SerializesAndRestoresModelIdentifiers;
use ReflectionMethod;

/**
 * Calls the methods with which Laravel queues and restores models. An object can override each of them.
 *
 * @internal
 */
final class Restorer
{
	use SerializesAndRestoresModelIdentifiers;

	/** @var array<string, bool> by class and methods */
	private static array $overrides = [];

	public static function is(object $object): bool
	{
		return method_exists($object, 'restoreModel') && method_exists($object, 'restoreCollection');
	}

	/** Whether Laravel alone serializes the object, and so never keeps a snapshot directly in one of its variables. */
	public static function queuesAsUsual(object $object): bool
	{
		return !self::overrides($object, '__serialize', 'getSerializedPropertyValue');
	}

	/** Whether Laravel alone restores the object's models, and so with a query. */
	public static function restoresAsUsual(object $object): bool
	{
		$methods = ['getRestoredPropertyValue', 'restoreModel', 'restoreCollection', 'getQueryForModelRestoration'];
		return !self::overrides($object, '__unserialize', ...$methods);
	}

	/** @return Collection<int, Model> */
	public static function restore(?object $restorer, ModelIdentifier $identifier): Collection
	{
		$isList = is_array($identifier->id);
		// Pass a copy, because an own method can change its argument.
		$found = self::call($restorer, $isList ? 'restoreCollection' : 'restoreModel', clone $identifier);
		$found = is_iterable($found) && !$found instanceof Model ? [...$found] : [$found];
		return new Collection(array_values(array_filter($found, static fn ($one): bool => $one instanceof Model)));
	}

	/** @return Collection<int, Model> what the job would get if the value were queued and restored now */
	public static function roundTrip(?object $restorer, object $value): Collection
	{
		$identifier = self::call($restorer, 'getSerializedPropertyValue', $value);
		if (!$identifier instanceof ModelIdentifier) {
			$identifier = self::call(null, 'getSerializedPropertyValue', $value);
		}
		return self::restore($restorer, $identifier);
	}

	private static function call(?object $restorer, string $method, object $argument): mixed
	{
		$restorer = $restorer !== null && method_exists($restorer, $method) ? $restorer : new self();
		// Most of these methods are protected.
		return (new ReflectionMethod($restorer, $method))->invoke($restorer, $argument);
	}

	private static function overrides(object $object, string ...$methods): bool
	{
		if ($object instanceof Closure) {
			return false;
		}
		$folder = static fn (object $one, string $method): ?string => method_exists($one, $method)
			? dirname((string) (new ReflectionMethod($one, $method))->getFileName())
			: null;
		$isOwn = static fn (string $method): bool => $folder($object, $method) !== $folder(new self(), 'restoreModel');
		return self::$overrides[$object::class . " $methods[0]"] ??= array_filter($methods, $isOwn) !== [];
	}
}
