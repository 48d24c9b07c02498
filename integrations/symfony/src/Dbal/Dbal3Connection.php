<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Dbal;

/**
 * The connection for DBAL 3, whose transaction methods return results to the application and to other middlewares.
 *
 * @internal
 */
final class Dbal3Connection extends DbalConnection
{
	public function beginTransaction(): bool
	{
		$this->begin();
		return true;
	}

	public function rollBack(): bool
	{
		$this->undo();
		return true;
	}

	public function commit(): bool
	{
		$this->beforeCommit();
		return $this->fence->commit();
	}

	public function lastInsertId(mixed $name = null): int|string|false
	{
		return $this->fence->lastInsertId() ?? parent::lastInsertId($name);
	}
}
