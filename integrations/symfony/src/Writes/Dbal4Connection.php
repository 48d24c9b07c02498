<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

/** @internal */
final class Dbal4Connection extends DbalConnection
{
	public function beginTransaction(): void
	{
		$this->control('begin', parent::beginTransaction(...));
	}

	public function commit(): void
	{
		$this->control('commit', parent::commit(...));
	}

	public function rollBack(): void
	{
		$this->control('rollBack', parent::rollBack(...));
	}

	public function lastInsertId(): int|string
	{
		return $this->fenced?->insertId ?: parent::lastInsertId();
	}
}
