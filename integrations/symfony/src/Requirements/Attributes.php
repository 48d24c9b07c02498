<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requirements;

use RedisLock\Symfony\Messenger\Locked;
use ReflectionAttribute;
use ReflectionClass;
use ReflectionMethod;

/**
 * Finds the Locked attributes of a class.
 *
 * @internal
 */
final class Attributes
{
	/**
	 * @param class-string $class
	 * @return array<string, ReflectionAttribute<Locked>> by where they stand: the class and its parents come first
	 */
	public static function of(string $class): array
	{
		return array_filter(array_map(
			static fn (string $type) => (new ReflectionClass($type))->getAttributes(Locked::class)[0] ?? null,
			self::typesOf($class),
		));
	}

	/**
	 * PHP accepts an attribute whose class does not exist.
	 *
	 * @param class-string $class
	 * @return list<class-string> those of the class, its parents, traits and interfaces that have such an attribute
	 */
	public static function withoutImport(string $class): array
	{
		return array_values(array_filter(self::typesOf($class), static fn (string $type): bool =>
			self::lacksImport(new ReflectionClass($type))));
	}

	/** @param ReflectionClass<object>|ReflectionMethod $place */
	public static function lacksImport(ReflectionClass|ReflectionMethod $place): bool
	{
		$isUnknown = static fn (ReflectionAttribute $one): bool =>
			str_ends_with("\\{$one->getName()}", '\Locked') && !class_exists($one->getName());
		return array_filter($place->getAttributes(), $isUnknown) !== [];
	}

	/**
	 * @param class-string $class
	 * @return array<string, class-string> those of the class, its parents, traits and interfaces, in that order, that
	 *         have an attribute called Locked from any namespace
	 */
	public static function typesOf(string $class): array
	{
		$types = [$class => $class] + (class_parents($class) ?: []);
		// Each round adds the traits of the previous round's traits.
		do {
			$count = count($types);
			foreach ($types as $type) {
				$types += class_uses($type) ?: [];
			}
		} while (count($types) > $count);
		$marked = [];
		foreach ($types + (class_implements($class) ?: []) as $type) {
			foreach ((new ReflectionClass($type))->getAttributes() as $attribute) {
				if (str_ends_with(strtolower("\\{$attribute->getName()}"), '\locked')) {
					$marked[$type] = $type;
				}
			}
		}
		return $marked;
	}
}
