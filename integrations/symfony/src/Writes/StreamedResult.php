<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Driver\Middleware\AbstractResultMiddleware;
use Doctrine\DBAL\Driver\Result;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Writes\SpooledRows;

/**
 * A result that PostgreSQL streams. The connection's next statement would silently discard its unread rows.
 *
 * @internal
 */
final class StreamedResult extends AbstractResultMiddleware
{
	private ?SpooledRows $spooled = null;

	private bool $isReadByPosition = false;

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
		$this->spooled = new SpooledRows();
		$this->spooled->fill($this->isReadByPosition ? parent::fetchNumeric(...) : parent::fetchAssociative(...));
		return $this;
	}

	public function fetchNumeric(): array|false
	{
		if ($this->spooled === null) {
			$this->isReadByPosition = true;
			return parent::fetchNumeric();
		}
		$row = $this->spooled->next();
		if ($row !== false && count($row) < $this->columnCount()) {
			throw new CannotFenceException('Each column of a streamed result needs its own name in a fenced handler');
		}
		return $row === false ? false : array_values($row);
	}

	public function fetchAssociative(): array|false
	{
		if ($this->spooled === null) {
			$this->isReadByPosition = false;
			return parent::fetchAssociative();
		}
		return $this->isReadByPosition
			? throw new CannotFenceException('A fenced handler must fetch all rows of a streamed result in one way')
			: $this->spooled->next();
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
