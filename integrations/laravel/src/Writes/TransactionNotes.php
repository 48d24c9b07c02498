<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Illuminate\Database\Connection;
use Illuminate\Database\MySqlConnection;
use RedisLock\Pdo\Sql\LockingRead;
use WeakMap;

/**
 * Remembers two facts about an open transaction, for which asking the server would disturb it. It only sees the
 * statements that pass through Laravel, so "no" is never certain.
 *
 * @internal
 */
final class TransactionNotes
{
	/** @var WeakMap<Connection, self>|null */
	private static ?WeakMap $open = null;

	/** Whether a transaction on MySQL has its snapshot. */
	public bool $hasSnapshot = false;

	/** Whether a transaction on another database has been made read-only. */
	public bool $isReadOnly = false;

	public static function of(Connection $db): self
	{
		self::$open ??= new WeakMap();
		return self::$open[$db] ??= new self();
	}

	public static function beforeBegin(Connection $db): void
	{
		if ($db->transactionLevel() === 0) {
			unset(self::$open[$db]);
		}
	}

	/** Only call this inside a transaction. */
	public static function beforeStatement(Connection $db, string $sql): void
	{
		$notes = self::of($db);
		if ($db instanceof MySqlConnection) {
			$notes->hasSnapshot = $notes->hasSnapshot || LockingRead::readsSnapshot($sql);
		} elseif (preg_match('/^\s*+set\s.{0,200}read[\s_]+only/is', $sql) === 1) {
			$notes->isReadOnly = true;
		}
	}
}
