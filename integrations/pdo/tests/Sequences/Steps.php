<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

/**
 * The steps that a sequence can have. A step in capitals is SQL, with the placeholders of sql().
 *
 * To add a step, list it here. Unless it is SQL, also implement it in Runner::perform(). If it returns rows, or begins
 * or ends a transaction, Connection must know that too. Give new SQL a placeholder, because sql() also replaces words
 * such as UPDATE inside a step. Exemptions and PromiseCheck recognize a step by words in its name, such as WRITE.
 */
final class Steps
{
	/** A sequence can have any number of these. */
	public const USUAL = [
		'WRITE', 'read',
		// The methods of PDO. A "caller" is code around the job, which uses its connection in Unfenced::run().
		'begin', 'commit', 'rollBack', 'caller: begin',
		// The lock's next holder records its fencing token, unless a row lock is in its way.
		'successor',
		// These end what "once", "unread" and "connection lost" begin.
		'return', 'throw', 'closeCursor', 'reconnect',
	];

	/** How a step changes the number of running callbacks. The steps after "once" are those of its callback. */
	public const NESTING = ['once' => 1, 'return' => -1, 'throw' => -1];

	/** As the last step, this stands for the steps of followUp(). */
	public const FOLLOW_UP = 'follow-up';

	private const UNUSUAL = [
		'BEGIN', 'COMMIT', 'ROLLBACK', 'SAVEPOINT a', 'ROLLBACK TO a', 'RELEASE SAVEPOINT a', 'DUPLICATE', 'DDL',
		'once', 'next job',
	];

	/** "unread" runs a query, and leaves its result open. */
	private const UNUSUAL_BY_DRIVER = [
		'sqlite' => ['DEADLOCK', 'ORPHAN', 'unread', 'unread WRITE'],
		'pgsql' => ['ORPHAN', 'COMMIT AND CHAIN', 'ROLLBACK AND CHAIN', 'connection lost'],
		'mysql' => [
			'DEADLOCK', 'FAILING DDL', 'unread', 'COMMIT AND CHAIN', 'ROLLBACK AND CHAIN', 'connection lost',
			'next job with a new name',
		],
	];

	private const UNUSUAL_IN_A_FRAMEWORK = [
		'checkEarly', 'EXEMPT',
		'WRITE; UPDATE', 'WRITE; DUPLICATE', 'BEGIN; WRITE; COMMIT', 'BEGIN; WRITE', 'WRITE; COMMIT',
		'OVERFLOW; COMMIT',
		'caller: WRITE', 'caller: BEGIN', 'caller: commit', 'caller: COMMIT', 'caller: ROLLBACK', 'caller: SAVEPOINT a',
		// These bypass the FencedConnection.
		'pdo: begin', 'pdo: commit', 'pdo: rollBack',
		// A synchronous job with another lock runs inside the job.
		'inner job: WRITE', 'successor of the inner job',
		// The successor comes after the fence's own statements, and just before that of the job.
		'successor during: WRITE', 'successor during: COMMIT', 'successor during: BEGIN; WRITE; COMMIT',
	];

	/** @return list<string> the steps of which a sequence only has a few, because each multiplies the states */
	public static function unusual(SetUp $setUp): array
	{
		return [
			...self::UNUSUAL,
			...self::UNUSUAL_BY_DRIVER[$setUp->driver],
			...($setUp->isPlainPhp ? [] : self::UNUSUAL_IN_A_FRAMEWORK),
		];
	}

	/** @return list<string> the ordinary work that shows whether a job has left the connection in order */
	public static function followUp(SetUp $setUp): array
	{
		$work = match (true) {
			$setUp->isPlainPhp => ['once', 'WRITE', 'return', 'WRITE'],
			$setUp->autocommits => ['caller: WRITE', 'WRITE', 'begin', 'WRITE', 'rollBack', 'begin', 'WRITE', 'commit'],
			default => ['caller: begin', 'caller: WRITE', 'caller: commit', 'WRITE', 'rollBack', 'WRITE', 'commit'],
		};
		return ['next job', ...$work, 'successor'];
	}

	/** @param int $row the ID of the row that the step inserts, by which we know whether it has committed */
	public static function sql(string $step, string $driver, int $row): string
	{
		$schema = ['pgsql' => 'public', 'mysql' => 'redislock', 'sqlite' => 'main'][$driver];
		return strtr($step, [
			'read' => 'SELECT id FROM writes WHERE id = 1',
			'unread' => 'SELECT id FROM writes WHERE id < 3' . ($driver === 'mysql' ? '; SELECT 2' : ''),
			'unread WRITE' => "INSERT INTO writes VALUES ($row, 0) RETURNING id",
			'WRITE' => "INSERT INTO writes VALUES ($row, 0)",
			// Under its full name, the table is exempt from fencing, as that of a queue is.
			'EXEMPT' => "INSERT INTO $schema.writes VALUES ($row, 0)",
			'UPDATE' => 'UPDATE writes SET value = 0 WHERE id = 1',
			'DUPLICATE' => 'INSERT INTO writes VALUES (1, 0)',
			// This error can be mistaken for a failed check.
			'OVERFLOW' => 'UPDATE writes SET value = abs(-9223372036854775807 - id) WHERE id = 1',
			// The server ends the transaction with an error. For MySQL, see Database::SIMULATE_DEADLOCK.
			'DEADLOCK' => 'INSERT OR ROLLBACK INTO writes VALUES (1, 0)',
			// This violates a deferred foreign key, so the commit fails.
			'ORPHAN' => 'INSERT INTO extra VALUES (0)',
			'DDL' => 'DROP TABLE IF EXISTS absent',
			'FAILING DDL' => 'DROP TABLE absent',
		]);
	}

	/**
	 * Whether a program can begin with these steps.
	 *
	 * @param list<string> $steps
	 */
	public static function arePossible(array $steps): bool
	{
		$callbacks = 0;
		$isUnread = false;
		$isLost = false;
		foreach ($steps as $step) {
			$endsJob = $step === self::FOLLOW_UP || str_starts_with($step, 'next job');
			$isPossible = match ($step) {
				'return', 'throw' => $callbacks > 0,
				'closeCursor' => $isUnread,
				'connection lost' => !$isLost,
				'reconnect' => $isLost,
				default => !$endsJob || $callbacks === 0,
			};
			if (!$isPossible) {
				return false;
			}
			$callbacks += self::NESTING[$step] ?? 0;
			$isUnread = str_starts_with($step, 'unread') || ($isUnread && $step !== 'closeCursor' && !$endsJob);
			$isLost = $step === 'connection lost' || ($isLost && $step !== 'reconnect' && !$endsJob);
		}
		return $steps !== [];
	}
}
