<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Bench;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RuntimeException;
use Symfony\Component\Lock\LockFactory;

final class CountHandler
{
	public function __construct(private readonly EntityManagerInterface $entities, private readonly LockFactory $locks)
	{
	}

	public function count(Count $message): void
	{
		if ($message->usesOrm) {
			$counter = $this->entities->find(Counter::class, $message->id) ?? throw new RuntimeException('No counter');
			$counter->n++;
			$this->entities->flush();
			$this->entities->clear();
		} else {
			$sql = 'UPDATE counters SET n = n + 1 WHERE id = ?';
			$this->entities->getConnection()->executeStatement($sql, [$message->id]);
		}
	}

	public function lockAndCount(Count $message): void
	{
		$lock = $this->locks->createLock("counter:$message->id");
		$lock->acquire(true);
		try {
			$this->count($message);
		} finally {
			$lock->release();
		}
	}
}
