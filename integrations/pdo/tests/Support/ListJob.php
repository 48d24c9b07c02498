<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use Closure;
use PDO;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Pdo\Writes\Scope;

/** Works under a list of claims, through a FencedConnection as in a framework. */
final class ListJob
{
	public const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	public const READ = 'SELECT value FROM writes WHERE id = 2';

	/** Each way to store two writes. Besides SQL, a step is a method of FencedConnection, or "once" around the rest. */
	public const WAYS = [
		'single writes' => [self::READ, self::WRITE, self::WRITE],
		'transaction' => ['begin', self::READ, self::WRITE, self::WRITE, 'commit'],
		'transaction in SQL' => ['BEGIN', self::READ, self::WRITE, self::WRITE, 'COMMIT'],
		'commit listeners' => ['begin', self::READ, self::WRITE, self::WRITE, 'checkEarly', 'commit'],
		'once()' => [self::READ, 'once', self::WRITE, self::WRITE],
		'script' => [self::READ, 'BEGIN; ' . self::WRITE . '; ' . self::WRITE . '; COMMIT'],
		'DDL' => [self::WRITE, 'DROP TABLE IF EXISTS absent', self::WRITE],
		'DDL in a transaction' => ['begin', self::WRITE, self::WRITE, 'DROP TABLE IF EXISTS absent', 'COMMIT'],
	];

	public readonly FencedConnection $fenced;

	public function __construct(public readonly PDO $pdo)
	{
		$table = new FenceTable($pdo, 'redislock_fences', 'create it', 'the settings');
		$this->fenced = new FencedConnection($table, 'main', static fn () => false);
	}

	/** @return list<Claim> each with another token, from $first on */
	public static function claims(array $names, int $first, ?string $prefix = null): array
	{
		$claim = static fn (int|string $name, int $index): Claim => new Claim("$name", $first + $index, $prefix);
		return array_map($claim, $names, range(0, count($names) - 1));
	}

	/**
	 * @param list<Claim> $claims
	 * @param list<string|Closure> $steps as in WAYS
	 */
	public function run(array $claims, array $steps): void
	{
		$scope = Scope::open($claims, ['main']);
		try {
			$this->play($steps, $claims[0]->fence);
		} finally {
			if ($this->pdo->inTransaction()) {
				$this->fenced->rollBack($this->pdo->rollBack(...));
			} elseif ($this->fenced->raw->inTransaction()) {
				$this->play(['ROLLBACK'], 0);
			}
			$scope->close();
		}
	}

	private function play(array $steps, int $fence): void
	{
		foreach ($steps as $index => $step) {
			if ($step === 'once') {
				$rest = fn () => $this->play(array_slice($steps, $index + 1), $fence);
				$once = fn () => $this->fenced->onceFor(new IdRow("id:$fence", $fence, null), $rest, static fn () => 1);
				$this->play(['begin', $once, 'commit'], $fence);
				return;
			}
			match (true) {
				$step instanceof Closure => $step(),
				$step === 'begin' => $this->fenced->begin($this->pdo->beginTransaction(...)),
				$step === 'commit' => $this->fenced->commit($this->pdo->commit(...)),
				$step === 'checkEarly' => $this->fenced->checkEarly(),
				$step === self::READ => $this->fenced->statement($step, fn () => $this->pdo->query($step)->fetchAll()),
				default => $this->fenced->statement($step, fn (?string $sql = null) => $this->pdo->exec($sql ?? $step)),
			};
		}
	}
}
