<?php
declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

use PDO;
use RedisLock\Pdo\Tests\Faults\Worker;

require_once __DIR__ . '/Fleet.php';
require_once __DIR__ . '/QuickStart.php';

/** Two workers run the invoice job of a quick start on PostgreSQL, for one customer after another. */
final class Billing extends Fleet
{
	/** As in the pages' Pricing. */
	private const CENTS_PER_UNIT = 5;

	/** The SQL here has Laravel's names. */
	private const SYMFONY_NAMES = [
		'customers' => 'customer', 'items' => 'item', 'invoices' => 'invoice', 'customer_id' => 'customer',
	];

	private int $customer = 0;

	private int $fees = 0;

	private string $namespace = '';

	public function __construct(string $framework)
	{
		$environment = ['TEST_APP' => QuickStart::extract($framework), 'TEST_LEASE' => '600'];
		parent::__construct($framework, 'pgsql', 'invoices.php', 2, $environment);
		$common = 'id SERIAL PRIMARY KEY, created_at TIMESTAMP, updated_at TIMESTAMP';
		$this->query("CREATE TABLE customers ($common, owes INT)");
		$this->query("CREATE TABLE items ($common, customer_id INT, used INT, billed INT)");
		$this->query("CREATE TABLE invoices ($common, number TEXT, customer_id INT, cents INT)");
	}

	/** Begins with a new customer, who has some usage. Without a control, the jobs are those of the page. */
	public function begin(?string $control): void
	{
		[$this->namespace, $this->fees, $this->said] = [$control === null ? '' : "\\$control", 0, []];
		[$this->customer] = $this->query('INSERT INTO customers (owes) VALUES (0) RETURNING id');
		$this->webRequest();
	}

	/** Without the lock: more usage, a new item, and a fee. */
	public function webRequest(): void
	{
		$this->query("UPDATE items SET used = used + 7 WHERE customer_id = $this->customer");
		$this->query("INSERT INTO items (customer_id, used, billed) VALUES ($this->customer, 100, 0)");
		$this->query("UPDATE customers SET owes = owes + 1000 WHERE id = $this->customer");
		$this->fees += 1000;
	}

	/** Each run has its own invoice number. */
	public function dispatch(string $run): void
	{
		$this->push([[$this->namespace, $this->customer, "$this->customer-$run"]]);
	}

	/** Dispatches the first run, and lets a worker work until it is at that stage. */
	public function holdAt(string $stage, ?Worker $worker = null): Worker
	{
		$worker ??= $this->workers[0];
		$this->breakAt($stage);
		$this->dispatch('first');
		$this->until("a worker is at \"$stage\"", function () use ($worker, $stage): bool {
			expect($this->size() > 0, "a job comes to \"$stage\": " . implode(', ', array_keys($this->said)));
			$this->redeliver();
			$this->step($worker);
			return $worker->hasSaid('stopped');
		});
		return $worker;
	}

	/** The other worker attempts a second run, until that has ended, has gone back to the queue, or waits for a row. */
	public function runSecond(): void
	{
		$other = $this->workers[1];
		$this->dispatch('second');
		$this->tell($other, 'go');
		$this->until('the second run has come', fn () => $other->hasSaid('ready') || $this->database->isBlocked());
		expect($other->hasSaid('attempt'), 'the other worker has taken the second run');
	}

	public function isLocked(): bool
	{
		return $this->locks->connect()->must('KEYS', "*customer:$this->customer") !== [];
	}

	/** @return array<string, string> what is wrong with this customer's books, by its kind */
	public function findErrors(): array
	{
		$mine = "WHERE customer_id = $this->customer";
		[$due] = $this->query('SELECT SUM(used) * ' . self::CENTS_PER_UNIT . " FROM items $mine");
		[$booked] = $this->query("SELECT owes - $this->fees FROM customers WHERE id = $this->customer");
		[$billed, $repeats] = $this->query("SELECT SUM(cents), COUNT(*) - COUNT(DISTINCT number) FROM invoices $mine");
		return array_filter([
			'overbilled' => $billed > $due ? "$billed cents billed for $due used" : '',
			'underbilled' => $billed < $due ? "$billed cents billed for $due used" : '',
			'overbooked' => $booked > $billed ? "$booked cents booked for $billed billed" : '',
			'underbooked' => $booked < $billed ? "$booked cents booked for $billed billed" : '',
			'repeated' => $repeats > 0 ? 'two invoices have one number' : '',
			'abandoned' => $this->said('abandoned') > 0 ? implode(', ', array_keys($this->said)) : '',
		]);
	}

	/** @return list<mixed> the first row */
	private function query(string $sql): array
	{
		$names = $this->framework === 'symfony' ? self::SYMFONY_NAMES : [];
		return $this->database->pdo->query(strtr($sql, $names))->fetch(PDO::FETCH_NUM) ?: [];
	}
}
