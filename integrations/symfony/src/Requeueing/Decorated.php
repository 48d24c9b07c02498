<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Symfony\Component\Messenger\Transport\Sender\SenderInterface;

/**
 * Finds a bridge's transport inside the decorators that an application has put around it.
 *
 * @internal
 */
final class Decorated
{
	/**
	 * @param int $depth how many decorators may wrap a transport
	 * @return list<array<string, mixed>> the mangled properties of each transport of that class
	 */
	public static function propertiesOf(string $class, object $transport, int $depth = 4): array
	{
		$properties = get_mangled_object_vars($transport);
		if (is_a($transport, $class)) {
			return [$properties];
		}
		$found = [];
		foreach ($properties as $inner) {
			if ($depth > 0 && $inner instanceof SenderInterface) {
				array_push($found, ...self::propertiesOf($class, $inner, $depth - 1));
			}
		}
		return $found;
	}
}
