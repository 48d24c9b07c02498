<?php

declare(strict_types=1);

namespace App;

use Psr\Log\AbstractLogger;

/** Reports the steps of a payment. DBAL logs a statement before it runs, which marks the end of the step before it. */
final class QueryLog extends AbstractLogger
{
	private string $last = '';
	private int $reads = 0;

	public function log($level, $message, array $context = []): void
	{
		$sql = $context['sql'] ?? '';
		Payments::reach(match (true) {
			str_starts_with($sql, 'SELECT * FROM orders') && ++$this->reads === 2 => 'reserved',
			str_starts_with($this->last, 'SELECT * FROM orders') => 'read',
			str_starts_with($this->last, 'SELECT * FROM customer') => 'balance read',
			str_starts_with($this->last, "UPDATE orders SET status = 'charging'") => 'reserving',
			str_starts_with($this->last, "UPDATE orders SET status = 'cancelled'") => 'cancelling',
			str_starts_with($this->last, 'UPDATE orders SET status = ?') => 'settling',
			str_starts_with($sql, 'SELECT status') => 'settled',
			default => 'other',
		});
		$this->last = $sql;
	}
}
