<?php
declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

use PDO;

require_once __DIR__ . '/Fleet.php';

/** Accounts, and workers that withdraw one cent at a time from them. */
final class Bank extends Fleet
{
	/** @var array<int, int> the account of each withdrawal */
	private array $accounts = [];

	private int $lastNumber = 0;

	/**
	 * @param bool $isStock the framework's own lock, without our package
	 * @param array<string, mixed> $address replaces the workers' settings for the database
	 */
	public function __construct(
		string $framework,
		string $kind,
		bool $isStock = false,
		bool $hasFaults = true,
		private readonly int $accountCount = 3,
		int $workers = 4,
		array $address = [],
		bool $sharesConnection = false,
	) {
		$environment = ['TEST_STOCK' => (string) (int) $isStock, 'TEST_FAULTS' => (string) (int) $hasFaults];
		parent::__construct($framework, $kind, 'worker.php', $workers, $environment, $address, $sharesConnection);
		$rows = implode(', ', array_map(static fn (int $id) => "($id, 0)", range(1, $accountCount)));
		$this->database->pdo->exec('CREATE TABLE accounts (id INT PRIMARY KEY, cents INT NOT NULL)');
		$this->database->pdo->exec('CREATE TABLE audit (id VARCHAR(32) PRIMARY KEY, number INT NOT NULL)');
		$this->database->pdo->exec('CREATE TABLE done (id VARCHAR(32) PRIMARY KEY)');
		$this->database->pdo->exec("INSERT INTO accounts VALUES $rows");
	}

	/** @return list<int> the numbers of new withdrawals */
	public function open(int $count, ?int $sameAccountAs = null): array
	{
		$numbers = range($this->lastNumber + 1, $this->lastNumber += $count);
		foreach ($numbers as $number) {
			$any = 1 + crc32("$number") % $this->accountCount;
			$this->accounts[$number] = $this->accounts[$sameAccountAs ?? 0] ?? $any;
		}
		return $numbers;
	}

	/**
	 * @param string $form "once"; "transaction" is the same without once(), and "limited" has a rate limiter before its
	 *     lock; the others need $isStock
	 */
	public function dispatch(array $numbers, string $form, string $lock = 'account'): void
	{
		$withdrawal = fn (int $number) => [$number, $account = $this->accounts[$number], "$lock:$account", $form];
		$this->push(array_map($withdrawal, $numbers));
	}

	public function auditRows(int $number): int
	{
		return $this->value("SELECT COUNT(*) FROM audit WHERE number = $number");
	}

	public function value(string $sql): mixed
	{
		return $this->database->pdo->query($sql)->fetchColumn();
	}

	/**
	 * Compares the books with the withdrawals since the last call, and starts afresh.
	 *
	 * @return array{withdrawals: int, cents: int, repeated: int, missing: int, wrongBalances: int}
	 */
	public function closeBooks(): array
	{
		$read = fn (string $sql): array => $this->database->pdo->query($sql)->fetchAll(PDO::FETCH_KEY_PAIR);
		$taken = $read('SELECT id, -cents FROM accounts');
		$rows = $read('SELECT number, COUNT(*) FROM audit GROUP BY number');
		$due = array_count_values($this->accounts) + array_fill(1, $this->accountCount, 0);
		$books = [
			'withdrawals' => count($this->accounts),
			'cents' => array_sum($taken),
			'repeated' => array_sum($rows) - count($rows),
			'missing' => count(array_diff_key($this->accounts, $rows)),
			'wrongBalances' => count(array_diff_assoc($taken, $due)),
		];
		$this->database->pdo->exec('UPDATE accounts SET cents = 0');
		$this->database->pdo->exec('DELETE FROM audit');
		[$this->accounts, $this->said] = [[], []];
		return $books;
	}
}
