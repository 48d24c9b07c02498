<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Dbal;

/** @internal */
final class Dbal4Connection extends DbalConnection
{
	public function beginTransaction(): void
	{
		$this->begin();
	}

	public function rollBack(): void
	{
		$this->undo();
	}

	public function commit(): void
	{
		$this->beforeCommit();
		$this->fence->commit();
	}

	public function lastInsertId(): int|string
	{
		return $this->fence->lastInsertId() ?? parent::lastInsertId();
	}
}
