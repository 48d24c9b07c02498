<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

/**
 * DBAL 3 passes the results of these methods on to the application.
 *
 * @internal
 */
final class Dbal3Connection extends DbalConnection
{
	public function beginTransaction(): bool
	{
		return $this->control('begin', parent::beginTransaction(...));
	}

	public function commit(): bool
	{
		return $this->control('commit', parent::commit(...));
	}

	public function rollBack(): bool
	{
		return $this->control('rollBack', parent::rollBack(...));
	}

	public function lastInsertId(mixed $name = null): int|string|false
	{
		return $this->fenced?->insertId ?: parent::lastInsertId($name);
	}
}
