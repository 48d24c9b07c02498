<?php

declare(strict_types=1);

namespace RedisLock\Tests\Races;

use Closure;
use PDOStatement;

/** A prepared statement whose executions are steps of the test. */
final class Statement extends PDOStatement
{
	private function __construct(private readonly Closure $step)
	{
	}

	public function execute(?array $params = null): bool
	{
		return ($this->step)($this->queryString, fn () => parent::execute($params));
	}
}
