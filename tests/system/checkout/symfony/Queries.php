<?php

declare(strict_types=1);

use Doctrine\DBAL\Connection;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Messenger\MessageLock;

/** What docs/recipes/payments.md puts into the class Checkout for Symfony. */
trait Queries
{
	public function __construct(private Connection $db, private Fenced $fenced, private Payments $payments)
	{
	}

	private function once(array $id, array $cart, \Closure $work): void
	{
		$names = array_map(fn ($product) => "product:$product", array_keys($cart));
		$this->fenced->run($names, fn (MessageLock $lock) => $lock->once($id, $work));
	}

	private function inTransaction(): bool
	{
		return $this->db->isTransactionActive() || !$this->db->isAutoCommit();
	}

	private function select(string $sql, int|string ...$values): array
	{
		return $this->db->fetchAllAssociative($sql, $values);
	}

	private function write(string $sql, int|string ...$values): int
	{
		return (int) $this->db->executeStatement($sql, $values);
	}
}
