<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use DateTimeImmutable;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Exception\TableNotFoundException;
use Doctrine\DBAL\Platforms\PostgreSQLPlatform;
use Doctrine\Persistence\ConnectionRegistry;

/**
 * Accesses the rows of one doctrine:// transport directly, because Messenger has no method that ends a delay.
 *
 * @internal
 */
final class DoctrineQueue
{
	/** How many rows wakeOne() tries. Other workers may wake or receive the first rows meanwhile. */
	private const CANDIDATES = 3;

	private const IS_SNOOZED = 'delivered_at IS NULL AND available_at > :due AND headers LIKE :pattern';

	private function __construct(
		private readonly Connection $connection,
		private readonly string $table,
		private readonly string $name,
	) {
	}

	/**
	 * @param array<string, mixed> $options
	 * @return self|null null: it is another kind of transport
	 */
	public static function of(ConnectionRegistry $registry, #[\SensitiveParameter] string $dsn, array $options): ?self
	{
		if (!str_starts_with($dsn, 'doctrine://')) {
			return null;
		}
		parse_str((string) parse_url($dsn, PHP_URL_QUERY), $query);
		$options = $query + $options + ['table_name' => 'messenger_messages', 'queue_name' => 'default'];
		$connection = $registry->getConnection((string) parse_url($dsn, PHP_URL_HOST));
		assert($connection instanceof Connection);
		return new self($connection, (string) $options['table_name'], (string) $options['queue_name']);
	}

	/**
	 * Wakes the snoozed message whose delay would end first. The woken message does not overtake a message that was due
	 * in an earlier second.
	 *
	 * @param int $due the Unix time from which workers receive the message
	 * @param int $latest no snoozed message is due after this time, so later rows are not read
	 */
	public function wakeOne(string $tag, int $due, int $latest): void
	{
		// Do nothing inside the application's transaction. It would keep the row locked, and a failure here could abort
		// it.
		if ($this->connection->isTransactionActive()) {
			return;
		}
		$snoozed = ['due' => $this->format($due), 'pattern' => "%\"$tag\"%"];
		foreach ($this->candidates($snoozed, $latest) as $id) {
			$woken = $this->connection->executeStatement(
				"UPDATE $this->table SET available_at = :due, headers = REPLACE(headers, :tag, :woken)"
					. ' WHERE id = :id AND ' . self::IS_SNOOZED,
				$snoozed + ['id' => $id, 'tag' => self::quote($tag), 'woken' => self::quote(SnoozingSerializer::WOKEN)],
			);
			if ($woken > 0) {
				$this->notifyWorkers();
				return;
			}
		}
	}

	/** Gives a pending message the tag of its lock, so that a release can wake it. */
	public function allowWaking(mixed $id, string $tag): void
	{
		// Do not write inside the application's transaction, for the same reasons as in wakeOne().
		if (!$this->connection->isTransactionActive()) {
			$this->connection->executeStatement(
				"UPDATE $this->table SET headers = REPLACE(headers, :pending, :tag) WHERE id = :id",
				['id' => $id, 'pending' => self::quote(SnoozingSerializer::PENDING), 'tag' => self::quote($tag)],
			);
		}
	}

	/** @return array<string, string> the tag of each snoozed message, by a key that identifies its row */
	public function snoozedTags(): array
	{
		$sql = "SELECT id, headers FROM $this->table WHERE queue_name = ? AND delivered_at IS NULL AND headers LIKE ?";
		$parameters = [$this->name, '%' . self::quote(SnoozingSerializer::HEADER) . '%'];
		$tags = [];
		try {
			foreach ($this->connection->iterateKeyValue($sql, $parameters) as $id => $headers) {
				$row = spl_object_id($this->connection) . " $this->table $id";
				$tags[$row] = (string) (json_decode($headers, true)[SnoozingSerializer::HEADER] ?? '');
			}
		} catch (TableNotFoundException) {
			// A transport creates its table on first use.
		}
		return $tags;
	}

	/**
	 * @param array<string, string> $snoozed the parameters of IS_SNOOZED
	 * @return array<mixed> ids
	 */
	private function candidates(array $snoozed, int $latest): array
	{
		try {
			return $this->connection->createQueryBuilder()->select('id')->from($this->table)
				->where('queue_name = :queue AND available_at <= :latest AND ' . self::IS_SNOOZED)
				->setParameters($snoozed + ['queue' => $this->name, 'latest' => $this->format($latest)])
				->orderBy('available_at')->setMaxResults(self::CANDIDATES)->fetchFirstColumn();
		} catch (TableNotFoundException) {
			// A transport creates its table on first use.
			return [];
		}
	}

	/** Notifies the idle workers on PostgreSQL, because they listen for notifications instead of polling the table. */
	private function notifyWorkers(): void
	{
		if ($this->connection->getDatabasePlatform() instanceof PostgreSQLPlatform) {
			$this->connection->executeStatement('SELECT pg_notify(?, ?)', [$this->table, $this->name]);
		}
	}

	/** Matches a header's whole value. The same text in a stamp does not match, because its quotes are escaped. */
	private static function quote(string $value): string
	{
		return "\"$value\"";
	}

	/**
	 * Formats a time as the transport does: in UTC, and through the DBAL type that the application may have replaced.
	 */
	private function format(int $time): string
	{
		return $this->connection->convertToDatabaseValue(new DateTimeImmutable("@$time"), 'datetime_immutable');
	}
}
