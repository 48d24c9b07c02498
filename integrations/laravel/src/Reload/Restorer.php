<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Queue\SerializesAndRestoresModelIdentifiers;
use ReflectionMethod;
use ReflectionProperty;

/**
 * Calls the methods with which Laravel queues and restores models. An object can override each of them.
 *
 * @internal
 */
final class Restorer
{
	use SerializesAndRestoresModelIdentifiers;

	private const QUEUEING = ['__serialize', 'getSerializedPropertyValue'];

	private const RESTORING = [
		'__unserialize', 'getRestoredPropertyValue', 'restoreModel', 'restoreCollection', 'getQueryForModelRestoration',
	];

	/** @var array<string, array<string, bool>> the results of overrides(), by class and first method */
	private static array $overrides = [];

	public static function is(object $object): bool
	{
		return method_exists($object, 'restoreModel') && method_exists($object, 'restoreCollection');
	}

	/** Whether Laravel restores this entry of the object's data. The class may have changed since the dispatch. */
	public static function has(object $object, int|string $variable): bool
	{
		// serialize() puts the scope of a private or protected property before its name.
		$parts = explode("\0", (string) $variable);
		if (!property_exists($class = $object::class, $name = end($parts))) {
			return false;
		}
		$property = new ReflectionProperty($class, $name);
		$scope = $property->isPrivate() ? "\0$class\0" : ($property->isProtected() ? "\0*\0" : '');
		return !$property->isStatic() && $variable === $scope . $name;
	}

	/** Whether Laravel alone serializes the object, and so never keeps a snapshot directly in one of its variables. */
	public static function queuesAsUsual(object $object): bool
	{
		return !(self::$overrides[$object::class][self::QUEUEING[0]] ?? self::overrides($object, self::QUEUEING));
	}

	/** Whether Laravel alone restores the object's models, and so with a query. */
	public static function restoresAsUsual(object $object): bool
	{
		return !(self::$overrides[$object::class][self::RESTORING[0]] ?? self::overrides($object, self::RESTORING));
	}

	/** @return class-string<Model> */
	public static function classOf(ModelIdentifier $identifier): string
	{
		// @phpstan-ignore function.alreadyNarrowedType, return.type (Laravel 11 has no morph aliases here)
		return method_exists($identifier, 'getClass') ? $identifier->getClass() : $identifier->class;
	}

	/** Whether it names a collection whose restoration does no more than read the rows of its keys. */
	public static function isOneQuery(?object $restorer, ModelIdentifier $identifier): bool
	{
		return is_array($identifier->id) && $identifier->relations === []
			&& ($restorer === null || self::restoresAsUsual($restorer));
	}

	/** @return Collection<int, Model> in any order */
	public static function restore(?object $restorer, ModelIdentifier $identifier): Collection
	{
		if (self::isOneQuery($restorer, $identifier)) {
			// Only send Laravel's query. It would go on to sort the models, which takes as long as reading them.
			$model = (new (self::classOf($identifier))())->setConnection($identifier->connection);
			$found = (new self())->getQueryForModelRestoration($model, $identifier->id)->useWritePdo()->get();
		} else {
			$method = is_array($identifier->id) ? 'restoreCollection' : 'restoreModel';
			// Pass a copy, because an own method can change its argument.
			$found = self::call($restorer, $method, clone $identifier);
		}
		$found = is_iterable($found) ? [...$found] : [$found];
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

	/** @param non-empty-list<string> $methods */
	private static function overrides(object $object, array $methods): bool
	{
		if ($object instanceof Closure) {
			return false;
		}
		$folder = static fn (object $one, string $method): ?string => method_exists($one, $method)
			? dirname((string) (new ReflectionMethod($one, $method))->getFileName())
			: null;
		$isOwn = static fn (string $method): bool => $folder($object, $method) !== $folder(new self(), 'restoreModel');
		return self::$overrides[$object::class][$methods[0]] = array_filter($methods, $isOwn) !== [];
	}
}
