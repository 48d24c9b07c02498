<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

/**
 * DBAL 3 passes the result of commit() on to the application.
 *
 * @internal
 */
final class Dbal3Connection extends DbalConnection
{
	public function commit(): bool
	{
		$this->beforeCommit();
		return parent::commit();
	}
}
