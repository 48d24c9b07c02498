<?php

// The job of both frameworks, and what it shares with Shop.

declare(strict_types=1);

namespace RedisLock\Tests\Payments;

use Closure;

// In seconds.
const TTL = 2;

/** @return array{folder: string, dsn: string, database: array, queues: list<string>, redeliverAfter: int} */
function settings(): array
{
	return json_decode(getenv('TEST_SHOP'), true);
}

/** Notes something that no rollback undoes. */
function note(string $file, int|string $line): void
{
	file_put_contents(settings()['folder'] . "/$file", strtr("$line", "\n", ' ') . "\n", FILE_APPEND);
}

/** The gateway only answers as many charges as the test allows, so that each fault meets jobs that have paid. */
function charge(int $order): void
{
	note('charges', $order);
	$folder = settings()['folder'];
	$position = count(file("$folder/charges"));
	for (usleep(2000); $position > ($allowed = (int) file_get_contents("$folder/allowed")); usleep(20_000)) {
		touch("$folder/waiting-$allowed-" . getmypid());
	}
}

/**
 * Adds to a customer's total in PHP, so that a stale commit loses an update.
 *
 * @param Closure(string): mixed $value runs a query, and returns its first value
 * @param Closure(string): mixed $write
 * @param Closure(Closure): mixed $transaction
 * @param Closure(): int $fence
 */
function pay(int $order, int $customer, Closure $value, Closure $write, Closure $transaction, Closure $fence): void
{
	if ($value("SELECT COUNT(*) FROM payments WHERE id = $order") > 0) {
		return;
	}
	$pay = static function () use ($order, $customer, $value, $write, $transaction, $fence): void {
		$total = $value("SELECT total FROM customers WHERE id = $customer") + 1;
		charge($order);
		$transaction(static function () use ($order, $customer, $total, $write, $fence): void {
			$write("UPDATE customers SET total = $total WHERE id = $customer");
			$write("INSERT INTO payments (id, customer, total, fence) VALUES ($order, $customer, $total, {$fence()})");
		});
	};
	if ($order % 2 === 0) {
		$transaction($pay);
	} else {
		$pay();
	}
}
