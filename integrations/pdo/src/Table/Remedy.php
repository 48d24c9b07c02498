<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use PDOException;
use ReflectionProperty;

/**
 * Tells the reader of a database error what to do.
 *
 * @internal
 */
final class Remedy
{
	/** Changes only the message, because a new PDOException cannot be given the SQLSTATE as its code. */
	public static function add(PDOException $problem, string $remedy): PDOException
	{
		(new ReflectionProperty($problem, 'message'))->setValue($problem, "{$problem->getMessage()}\n$remedy");
		return $problem;
	}
}
