<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Connection;

use Doctrine\DBAL\Driver\Exception as DriverError;
use PDOException;
use RuntimeException;
use Throwable;

/**
 * The driver's error inside a ConnectionLost that we throw, because DBAL has not seen the loss.
 *
 * @internal
 */
final class SessionEnded extends RuntimeException implements DriverError
{
	private const MESSAGE = 'The database connection is lost, and DBAL will open a new session. If it was lost during '
		. 'a commit, that work may be stored, so only repeat work that uses once(). The last error was: ';

	private readonly ?string $sqlState;

	public function __construct(Throwable $problem)
	{
		$info = $problem instanceof PDOException ? $problem->errorInfo : null;
		$this->sqlState = $info[0] ?? null;
		parent::__construct(self::MESSAGE . $problem->getMessage(), (int) ($info[1] ?? 0), $problem);
	}

	public function getSQLState(): ?string
	{
		return $this->sqlState;
	}
}
