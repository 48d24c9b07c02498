<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Bench\Lists;

use Closure;
use Doctrine\DBAL\LockMode;
use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Bench\Lists\Entity\Wallet;
use Symfony\Component\Lock\LockFactory;

/** Loads the wallets with one query, and changes them with another. */
final class CreditHandler
{
	public function __construct(private readonly EntityManagerInterface $entities, private readonly LockFactory $locks)
	{
	}

	public function __invoke(Credit $message): void
	{
		$this->nest($message, fn () => $this->entities->wrapInTransaction(function () use ($message): void {
			$wallets = Wallet::class . ' w';
			$read = $this->entities->createQuery("SELECT w FROM $wallets WHERE w.id IN (:ids) ORDER BY w.id");
			if ($message->column === 'rows') {
				$read->setLockMode(LockMode::PESSIMISTIC_WRITE);
			}
			$read->execute(['ids' => $message->ids]);
			$this->entities->createQuery("UPDATE $wallets SET w.cents = w.cents + 1 WHERE w.id IN (:ids)")
				->execute(['ids' => $message->ids]);
		}));
		$this->entities->clear();
	}

	/** Runs the work inside Symfony's own locks, if the column has them. */
	public function nest(Credit $message, Closure $work): void
	{
		$held = [];
		try {
			foreach ($message->column === 'nested' ? $message->ids : [] as $id) {
				$lock = $this->locks->createLock("wallet:$id", 30);
				$lock->acquire(true);
				$held[] = $lock;
			}
			$work();
		} finally {
			foreach (array_reverse($held) as $lock) {
				$lock->release();
			}
		}
	}
}
