<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use Closure;
use PDO;
use PDOStatement;

/** Records what it sends to the database. The tests of both frameworks use it too. */
final class RecordingPdo extends PDO
{
	/** @var list<string> */
	private array $messages = [];

	/** @return list<string> the messages that the work has sent. A prepared statement counts once */
	public function messagesOf(Closure $work): array
	{
		$this->messages = [];
		$work();
		return $this->messages;
	}

	/** @return array{'round trips': int, statements: int, commits: int} */
	public function costOf(Closure $work): array
	{
		$messages = $this->messagesOf($work);
		$statements = explode('; ', implode('; ', $messages));
		return [
			'round trips' => count($messages),
			'statements' => count($statements),
			'commits' => count(preg_grep('/^COMMIT/', $statements)),
		];
	}

	public function exec(string $statement): int|false
	{
		$this->messages[] = $statement;
		return parent::exec($statement);
	}

	public function query(string $query, ?int $fetchMode = null, mixed ...$fetchModeArgs): PDOStatement|false
	{
		$this->messages[] = $query;
		return parent::query($query, $fetchMode, ...$fetchModeArgs);
	}

	public function prepare(string $query, array $options = []): PDOStatement|false
	{
		$this->messages[] = $query;
		return parent::prepare($query, $options);
	}

	public function beginTransaction(): bool
	{
		$this->messages[] = 'BEGIN';
		return parent::beginTransaction();
	}

	public function commit(): bool
	{
		$this->messages[] = 'COMMIT';
		return parent::commit();
	}

	public function rollBack(): bool
	{
		$this->messages[] = 'ROLLBACK';
		return parent::rollBack();
	}
}
