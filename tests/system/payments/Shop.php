<?php

declare(strict_types=1);

namespace RedisLock\Tests\Payments;

use Closure;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RuntimeException;
use Watched;

/** Orders in a database queue, the workers that pay them, and Redis behind Sentinel. */
final class Shop
{
	private const WORKERS = 6;

	public readonly Watched $redis;

	private readonly CounterDatabase $database;

	private readonly string $folder;

	private readonly array $settings;

	private int $allowed = 0;

	/** @var list<resource> */
	private array $workers = [];

	public function __construct(private readonly string $framework, private readonly bool $hasRivals, int $orders)
	{
		// The test decides when the sentinels replace the master.
		$this->redis = new Watched(downAfter: 600_000);
		$this->database = new CounterDatabase('pgsql');
		mkdir($this->folder = getenv('TEST_WORK') . '/' . bin2hex(random_bytes(4)));
		$customers = $hasRivals ? self::WORKERS - 2 : self::WORKERS;
		$this->database->pdo->exec(<<<SQL
			CREATE TABLE customers (id INT PRIMARY KEY, total INT);
			CREATE TABLE payments (id INT, customer INT, total INT, fence BIGINT, position SERIAL);
			INSERT INTO customers SELECT generate_series(0, $customers - 1), 0
			SQL);
		$this->settings = [
			'folder' => $this->folder,
			'dsn' => $this->redis->dsn(),
			'database' => $this->database->settings(),
			'queues' => array_unique(array_map($this->queueOf(...), range(0, self::WORKERS - 1))),
			// Only a rival's job comes again while it is still running.
			'redeliverAfter' => $hasRivals ? 3 * TTL : 3600,
		];
		// Neighbours share a customer, so that rivals meet, and so that each customer has orders of each kind.
		$order = fn (int $id): array => [$id, $customer = intdiv($id, 2) % $customers, $this->queueOf($customer)];
		if (proc_close($this->start('dispatch', json_encode(array_map($order, range(1, $orders))))) !== 0) {
			throw new RuntimeException('the orders were not dispatched: ' . $this->problems());
		}
		$this->allow(0);
		for ($place = 0; $place < self::WORKERS; $place++) {
			$this->workers[] = $this->start('work', $this->queueOf($place));
		}
	}

	public function __destruct()
	{
		foreach ($this->workers as $worker) {
			proc_terminate($worker, SIGKILL);
			proc_close($worker);
		}
	}

	/** @return int the process ID of a worker that has charged a card, and waits for the answer */
	public function waitingWorker(): int
	{
		return $this->until('a worker waits for the gateway', function (): int|false {
			$pids = array_column(array_map(proc_get_status(...), $this->workers), 'pid');
			return current(array_filter($pids, fn (int $pid) => is_file("$this->folder/waiting-$this->allowed-$pid")));
		});
	}

	/** Lets the gateway answer so many more charges. */
	public function allow(int $charges): void
	{
		file_put_contents("$this->folder/next", $this->allowed += $charges);
		rename("$this->folder/next", "$this->folder/allowed");
	}

	public function recorded(): int
	{
		return $this->value('SELECT COUNT(*) FROM payments');
	}

	public function queued(): int
	{
		return $this->value('SELECT COUNT(*) FROM ' . ($this->framework === 'laravel' ? 'jobs' : 'messenger_messages'));
	}

	public function value(string $sql): int
	{
		return (int) $this->database->pdo->query($sql)->fetchColumn();
	}

	/** @return list<string> */
	public function lines(string $file): array
	{
		return is_file("$this->folder/$file") ? file("$this->folder/$file", FILE_IGNORE_NEW_LINES) : [];
	}

	/** Meanwhile it replaces the workers that end, as a process manager would. */
	public function until(string $what, Closure $condition): mixed
	{
		$check = function () use ($condition): mixed {
			foreach ($this->workers as $place => $worker) {
				if (!proc_get_status($worker)['running']) {
					proc_close($worker);
					$this->workers[$place] = $this->start('work', $this->queueOf($place));
				}
			}
			return $condition() ?: null;
		};
		try {
			return wait_until($check, $what, (float) (getenv('TEST_PATIENCE') ?: 600), 0.01);
		} catch (RuntimeException $problem) {
			throw new RuntimeException($this->problems(), 0, $problem);
		}
	}

	public function problems(): string
	{
		$lines = [...$this->lines('failures'), ...$this->lines('log'), ...$this->lines('output')];
		return print_r(array_count_values($lines), true);
	}

	private function queueOf(int $customer): string
	{
		return $this->hasRivals ? 'shared' : "own$customer";
	}

	/** @return resource */
	private function start(string ...$arguments)
	{
		$command = [...explode("\n", trim(getenv('TEST_PHP'))), __DIR__ . "/$this->framework.php", ...$arguments];
		$streams = [['null'], ['file', "$this->folder/output", 'a'], ['redirect', 1]];
		$environment = ['TEST_SHOP' => json_encode($this->settings)] + getenv();
		return proc_open($command, $streams, $pipes, $this->folder, $environment);
	}
}
