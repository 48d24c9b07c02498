<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use Closure;
use ReflectionFunction;
use ReflectionFunctionAbstract;
use ReflectionGenerator;

/**
 * Recognizes the generators that only fetch rows. A callback that returns one has left no work undone.
 *
 * @internal
 */
final class Cursors
{
	private const OWNERS = [
		'Illuminate\Database\ConnectionInterface',
		'Doctrine\DBAL\Connection',
		'Doctrine\DBAL\Result',
		'Doctrine\ORM\Internal\Hydration\AbstractHydrator',
	];

	private const LAZY_COLLECTION = 'Illuminate\Support\LazyCollection';

	public static function includes(ReflectionGenerator $generator): bool
	{
		$owner = $generator->getThis();
		return array_filter(self::OWNERS, static fn (string $class): bool => $owner instanceof $class) !== []
			|| self::isLaravels($generator->getFunction());
	}

	/** Laravel wraps a query's cursor in lazy collections, to which the application can add steps that do work. */
	private static function isLaravels(ReflectionFunctionAbstract $function): bool
	{
		$class = $function->getClosureScopeClass()->name ?? '';
		if ($class !== self::LAZY_COLLECTION && !str_starts_with($class, 'Illuminate\Database\\')) {
			return false;
		}
		// getClosureUsedVariables() finds none in a generator.
		$inputs = $function->getStaticVariables();
		if ($class === self::LAZY_COLLECTION) {
			$inputs[] = $function->getClosureThis();
		}
		return array_filter($inputs, self::mayDoWork(...)) === [];
	}

	private static function mayDoWork(mixed $input): bool
	{
		if (is_object($input) && is_a($input, self::LAZY_COLLECTION)) {
			return self::mayDoWork(get_object_vars($input)['source']);
		}
		if ($input instanceof Closure) {
			return !self::isLaravels(new ReflectionFunction($input));
		}
		return is_callable($input) || (is_object($input) && is_iterable($input));
	}
}
