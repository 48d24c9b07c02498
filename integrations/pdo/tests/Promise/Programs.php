<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Promise;

use Closure;
use DomainException;
use PDO;

/**
 * The ways to write. Each program returns what it has read. It calls $pause() once, where a successor may take over,
 * and commits nothing before that.
 */
final class Programs
{
	/** Their names begin like that of the exempt table, or equal it without their quotes. */
	public const LOOKALIKES = ['audit-log', 'audit$log', 'audit log', 'auditübrig', 'au"dit', 'au`dit'];

	private const UPDATE = 'UPDATE items SET billed = billed + 1 WHERE id > 0';

	private const READ = 'SELECT id, billed, note FROM items ORDER BY id';

	/** @return array<string, Closure(Application, Closure): mixed> */
	public static function of(string $driver, string $version): array
	{
		$programs = self::statements() + self::transactions() + self::results() + self::lookalikes($driver);
		if ($driver !== 'mysql') {
			$programs['UPDATE with RETURNING'] = self::returning(self::UPDATE . ' RETURNING id', $driver);
		}
		if ($driver !== 'mysql' || str_contains($version, 'MariaDB')) {
			$sql = 'DELETE FROM items WHERE id > 1 RETURNING id';
			$programs['DELETE with RETURNING'] = self::returning($sql, $driver);
		}
		return $programs + match ($driver) {
			'pgsql' => self::ofPostgreSql(),
			'mysql' => self::ofMySql(),
			'sqlite' => [],
		};
	}

	public static function quote(string $name, string $driver): string
	{
		$quote = $driver === 'mysql' ? '`' : '"';
		return $quote . str_replace($quote, $quote . $quote, $name) . $quote;
	}

	/** A program that reads, pauses, writes, and reads again. */
	private static function after(Closure $write): Closure
	{
		return static function (Application $db, Closure $pause) use ($write): array {
			$before = $db->rows(self::READ);
			$pause();
			return [$before, $write($db), $db->rows(self::READ)];
		};
	}

	private static function returning(string $sql, string $driver): Closure
	{
		return self::after(static function (Application $db) use ($sql, $driver): array {
			$rows = $db->rows($sql);
			if ($driver === 'pgsql') {
				// Sort the rows, because PostgreSQL returns them by their places on the disk, which it reuses.
				sort($rows);
			}
			return $rows;
		});
	}

	private static function statements(): array
	{
		return array_map(self::after(...), [
			'a prepared UPDATE' => fn ($db) => $db->write('UPDATE items SET note = ? WHERE id = ?', ["it's \\", 2]),
			'an unprepared DELETE' => fn ($db) => $db->exec('DELETE FROM items WHERE id = 3'),
			'two writes' => fn ($db) => [$db->write(self::UPDATE), $db->write('DELETE FROM items WHERE id = 1')],
			'an INSERT and its ID' => fn ($db) => [
				$db->write('INSERT INTO notes (title) VALUES (?)', ['new']),
				$db->lastInsertId() === (string) current($db->rows('SELECT MAX(id) FROM notes')[0]),
			],
			'a write after a comment' => fn ($db) => $db->write("/* SELECT */ -- SELECT\n" . self::UPDATE),
			'a script' => fn ($db) => $db->exec(self::UPDATE . '; DELETE FROM items WHERE id = 1'),
			'a write after an error' => function ($db) {
				try {
					$db->write('INSERT INTO items (id, billed) VALUES (1, 0)');
				} catch (\Exception) {
					// The row exists.
				}
				return $db->write(self::UPDATE);
			},
		]);
	}

	private static function transactions(): array
	{
		$undone = static function (Application $db): void {
			try {
				$db->transaction(function () use ($db): void {
					$db->write('DELETE FROM items WHERE id = 1');
					throw new DomainException();
				});
			} catch (DomainException) {
				// That was the intention.
			}
		};
		return array_map(self::after(...), [
			'a transaction' => fn ($db) => $db->transaction(fn () => $db->write(self::UPDATE)),
			'a write after a rollback' => fn ($db) => [$undone($db), $db->write(self::UPDATE)],
			'a savepoint' => fn ($db) => $db->transaction(fn () => [$db->write(self::UPDATE), $undone($db)]),
			'a transaction in SQL' => fn ($db) => array_map($db->exec(...), [
				$db->pdo()->getAttribute(PDO::ATTR_DRIVER_NAME) === 'mysql' ? 'START TRANSACTION' : 'BEGIN',
				self::UPDATE,
				'COMMIT',
			]),
			'once(), and a write after it' => fn ($db) =>
				[$db->once('order:1', fn () => $db->write(self::UPDATE)), $db->write('DELETE FROM items WHERE id = 1')],
		]) + [
			'a pause inside a transaction' => fn ($db, $pause) =>
				$db->transaction(fn () => [$db->rows(self::READ), $db->write(self::UPDATE), $pause()]),
		];
	}

	private static function results(): array
	{
		return [
			'writes in the loop of a cursor' => function ($db, $pause) {
				$seen = [];
				foreach ($db->cursor('SELECT id, data FROM items ORDER BY id') as $row) {
					[$id, $data] = array_values($row);
					if ($seen === []) {
						$pause();
					}
					$seen[] = [$id, is_resource($data) ? stream_get_contents($data) : $data];
					$db->write('UPDATE items SET billed = 1 WHERE id = ?', [$id]);
				}
				return count($seen) === 5 ? $seen : throw new DomainException('The cursor has lost rows');
			},
			'a transaction in the loop of a cursor' => function ($db, $pause) {
				$rows = 0;
				foreach ($db->cursor(self::READ) as $_) {
					if (++$rows === 1) {
						$pause();
						$db->transaction(fn () => $db->write(self::UPDATE));
					}
				}
				return $rows === 5 ?: throw new DomainException('The cursor has lost rows');
			},
			'a write beside a result that is still in use' => function ($db, $pause) {
				$db->rows(self::READ);
				$statement = $db->pdo()->query(self::READ);
				$rows = $statement->fetchAll(PDO::FETCH_NUM);
				$pause();
				return [$rows, $db->exec(self::UPDATE)];
			},
		];
	}

	private static function lookalikes(string $driver): array
	{
		$names = [...array_map(static fn ($name) => self::quote($name, $driver), self::LOOKALIKES), 'audit$log'];
		$programs = [];
		foreach ($names as $name) {
			$programs["an INSERT into $name"] = self::after(fn ($db) => $db->exec("INSERT INTO $name (id) VALUES (1)"));
		}
		return $programs;
	}

	private static function ofPostgreSql(): array
	{
		return array_map(self::after(...), [
			'a write in WITH' => fn ($db) =>
				$db->rows('WITH gone AS (DELETE FROM items WHERE id = 1) SELECT id FROM items ORDER BY id'),
			'an INSERT into a schema with the exempt name' => fn ($db) =>
				$db->exec('INSERT INTO audit . log (id) VALUES (1)'),
			'a block' => fn ($db) => $db->exec('DO $$ BEGIN ' . self::UPDATE . '; END $$'),
		]);
	}

	private static function ofMySql(): array
	{
		return array_map(self::after(...), [
			'a write after a skipped comment' => fn ($db) => $db->exec('/*!999999 SELECT */ ' . self::UPDATE),
			'a commit before DDL' => fn ($db) => array_map(
				$db->exec(...),
				['START TRANSACTION', self::UPDATE, 'DROP TABLE IF EXISTS nothing'],
			),
		]) + [
			'DDL after a snapshot' => fn ($db, $pause) => [
				$db->exec('START TRANSACTION'),
				$db->rows(self::READ),
				$db->exec(self::UPDATE),
				$pause(),
				$db->exec('DROP TABLE IF EXISTS nothing'),
			],
		];
	}
}
