<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Manual;

use Closure;
use DomainException;
use PDO;
use RedisLock\Pdo\Fenced;

/** The class that docs/pdo/testing.md tests. */
final class Payments
{
	public function __construct(private PDO $db, private Fenced $fenced, private Closure $fetchAmount)
	{
	}

	public function book(int $accountId, string $paymentId): bool
	{
		$deposit = function () use ($accountId, $paymentId): void {
			$write = $this->db->prepare('UPDATE account SET cents = cents + ? WHERE id = ?');
			$write->execute([($this->fetchAmount)($paymentId), $accountId]);
			if ($write->rowCount() !== 1) {
				throw new DomainException('Unknown account.');
			}
		};
		$work = fn () => $this->fenced->once(['payment', $paymentId], $deposit);

		return $this->fenced->run("account:$accountId", $work);
	}
}
