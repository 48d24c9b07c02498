<?php

declare(strict_types=1);

namespace RedisLock\Tests\Chaos;

use PDOStatement;

/** A prepared statement of an ObservedConnection. */
final class ObservedStatement extends PDOStatement
{
	public function execute(?array $params = null): bool
	{
		ObservedConnection::$observer?->__invoke($this->queryString, $params ?? []);
		return parent::execute($params);
	}
}
