<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** Prints what a program sends and catches, without what differs between two runs of the same code. */
final class Trace
{
	private const VARYING = [
		// Fences, times and nonces.
		'/\b\d{12,}\b/' => 'N',
		'/\bredislock_[0-9a-f]{16}\b/' => 'redislock_N',
		// PostgreSQL names the processes, transactions and rows of a wait.
		'/\s*(DETAIL|CONTEXT|HINT): .*/s' => '',
		// Which of these a client sees depends on when the server has closed the socket.
		'/SQLSTATE\[\w+]:[^[]*(terminating connection|server closed|gone away|Lost connection|was killed).*/s' =>
			'connection lost',
		'/\s+/' => ' ',
	];

	public function __construct(public bool $isOn)
	{
	}

	public function add(string $line): void
	{
		if ($this->isOn) {
			echo preg_replace(array_keys(self::VARYING), self::VARYING, $line), "\n";
		}
	}
}
