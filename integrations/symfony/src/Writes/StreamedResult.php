<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Driver\Middleware\AbstractResultMiddleware;
use Doctrine\DBAL\Driver\Result;
use PDO;
use RedisLock\Pdo\Writes\SpooledRows;
use WeakReference;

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
		// Use a weak reference, because an exception's trace would keep this result and its session alive.
		$self = WeakReference::create($this);
		$this->spooled->fill(static fn () => $self->get()?->fetchFromServer() ?? false);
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
		$rows = [];
		while (($row = $this->fetchNumeric()) !== false) {
			$rows[] = $row;
		}
		return $rows;
	}

	public function fetchAllAssociative(): array
	{
		$rows = [];
		while (($row = $this->fetchAssociative()) !== false) {
			$rows[] = $row;
		}
		return $rows;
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

	/** @return array<mixed>|false */
	private function fetchFromServer(): array|false
	{
		return $this->mode === PDO::FETCH_NUM ? parent::fetchNumeric() : parent::fetchAssociative();
	}
}
