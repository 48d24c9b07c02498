<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Driver\Middleware\AbstractResultMiddleware;
use Doctrine\DBAL\Driver\Result;
use PDO;
use RedisLock\Pdo\Writes\SpooledRows;

/**
 * A result that PostgreSQL streams. The connection's next statement would silently discard its unread rows.
 *
 * @internal
 */
final class StreamedResult extends AbstractResultMiddleware
{
	private ?SpooledRows $spooled = null;

	/** The fetch mode in which the last row was read. */
	private int $mode = PDO::FETCH_ASSOC;

	/** @var int<0, max> */
	private readonly int $rowCount;

	public function __construct(Result $result)
	{
		parent::__construct($result);
		$this->rowCount = max(0, (int) $result->rowCount());
	}

	/** Takes the unread rows off the connection, which can then run another statement. */
	public function spool(): self
	{
		$this->spooled = new SpooledRows($this->mode, $this->columnCount());
		$fetch = $this->mode === PDO::FETCH_NUM ? parent::fetchNumeric(...) : parent::fetchAssociative(...);
		$this->spooled->fill($fetch);
		return $this;
	}

	public function fetchNumeric(): array|false
	{
		$this->mode = PDO::FETCH_NUM;
		return $this->spooled?->next($this->mode) ?? parent::fetchNumeric();
	}

	public function fetchAssociative(): array|false
	{
		$this->mode = PDO::FETCH_ASSOC;
		return $this->spooled?->next($this->mode) ?? parent::fetchAssociative();
	}

	public function fetchOne(): mixed
	{
		$row = $this->fetchNumeric();
		return $row === false ? false : $row[0];
	}

	public function fetchAllNumeric(): array
	{
		return self::all($this->fetchNumeric(...));
	}

	public function fetchAllAssociative(): array
	{
		return self::all($this->fetchAssociative(...));
	}

	public function fetchFirstColumn(): array
	{
		return array_column($this->fetchAllNumeric(), 0);
	}

	public function free(): void
	{
		$this->spooled = null;
		parent::free();
	}

	public function rowCount(): int
	{
		return $this->rowCount;
	}

	/**
	 * @template T
	 * @param callable(): (T|false) $fetch
	 * @return list<T>
	 */
	private static function all(callable $fetch): array
	{
		$rows = [];
		while (($row = $fetch()) !== false) {
			$rows[] = $row;
		}
		return $rows;
	}
}
