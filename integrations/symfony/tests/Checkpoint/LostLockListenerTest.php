<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use App\LostLockListener;
use Doctrine\DBAL\Connection;
use Doctrine\ORM\EntityManagerInterface;
use DomainException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Eventually;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;

require_once __DIR__ . '/../QuickStart/LostLockListener.php';

/** The listener of docs/reference/fenced-writes.md finds a loss however it is wrapped, and can write after it. */
#[Group('fence')]
final class LostLockListenerTest extends FenceTestCase
{
	#[TestWith([[]])]
	#[TestWith([['doctrine_transaction']])]
	public function testItLogsEachLossAndNoOtherFailure(array $middleware): void
	{
		$shop = $this->shop('pgsql', ['retries' => 0, 'middleware' => $middleware]);
		$shop->other->exec('CREATE TABLE job_log (message TEXT)');
		$listener = new LostLockListener($shop->db);
		$shop->service('event_dispatcher')->addListener(WorkerMessageFailedEvent::class, $listener);
		$rejectedFlush = static function (Connection $db, EntityManagerInterface $entities) use ($shop): void {
			$entities->find(Counter::class, 1)->n++;
			$shop->overtake();
			$entities->flush();
		};
		$noticedLoss = static function (Connection $db) use ($shop): void {
			$shop->service(Client::class)->forceRelease('lost');
			Eventually::true('a checkpoint throws', static fn () => $db->fetchOne('SELECT 1') === false);
		};
		$attempts = [
			['StaleFenceException', 1, $rejectedFlush, Shop::stamp()],
			['LostException', 2, $noticedLoss, new LockStamp('lost', ttl: 1.0, fenceWrites: true)],
			['DomainException', 2, static fn () => throw new DomainException(), Shop::stamp('other')],
		];
		try {
			foreach ($attempts as [$cause, $entries, $handler, $stamp]) {
				$shop->queue(new Work($handler), $stamp);
				$this->assertSame([$cause], $shop->consume());
				$this->assertCount($entries, $shop->column('SELECT message FROM job_log'), $cause);
			}
			$this->assertSame([0, 0], $shop->counters());
		} finally {
			$shop->other->exec('DROP TABLE job_log');
		}
	}
}
