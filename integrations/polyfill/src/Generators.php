<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

use Generator;
use RedisLock\RedisLockError;
use ReflectionException;
use ReflectionGenerator;

/**
 * Refuses a callback's result whose code would run after the callback, as the extension does.
 *
 * @internal
 */
final class Generators
{
	/** The generators of these classes only fetch rows, so a callback that returns one has done all its work. */
	private const DATABASES = [
		'Illuminate\Database\ConnectionInterface',
		'Doctrine\DBAL\Connection',
		'Doctrine\DBAL\Result',
		'Doctrine\ORM\Internal\Hydration\AbstractHydrator',
	];

	/** @param Generator<mixed, mixed> $result */
	public static function refuse(Generator $result): void
	{
		try {
			$owner = (new ReflectionGenerator($result))->getThis();
		} catch (ReflectionException) {
			// The generator has finished.
			return;
		}
		if (array_filter(self::DATABASES, static fn (string $class): bool => $owner instanceof $class) === []) {
			throw new RedisLockError('The callback uses yield or returns a generator, whose code would run later, '
				. 'without the lock. Iterate over the generator inside the callback');
		}
	}
}
