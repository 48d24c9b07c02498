<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;

#[AsMessageHandler]
final class IncrementHandler
{
	public function __construct(private readonly EntityManagerInterface $entities)
	{
	}

	public function __invoke(Increment $message, MessageLock $lock): void
	{
		$db = $this->entities->getConnection();
		$work = function () use ($message, $lock, $db): void {
			if ($message->is('FenceGuard')) {
				(new FenceGuard($db->getNativeConnection()))->check($lock->name, $lock->fence);
			}
			$counter = $this->entities->find(Counter::class, 1);
			if ($message->is('race')) {
				usleep(10_000);
			} else {
				echo "read\n";
				fgets(STDIN);
			}
			if ($message->is('autocommit')) {
				$db->update('counters', ['n' => $counter->n + 1], ['id' => 1]);
			} else {
				$counter->n++;
			}
			$this->entities->flush();
			$this->entities->clear();
		};
		foreach ($message->is('twice') ? [1, 2] : [1] as $_) {
			if ($message->is('transaction') || $message->is('FenceGuard')) {
				$db->transactional($work);
			} else {
				$work();
			}
		}
	}
}
