<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\BatchWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A row of a Doctrine queue is delivered again, while a worker that never acknowledges it still has its lock. */
#[Group('fence')]
final class RedeliveredRowTest extends FenceTestCase
{
	#[TestWith(['pgsql', false, []])]
	#[TestWith(['mysql', false, []])]
	#[TestWith(['sqlite', true, []])]
	#[TestWith(['sqlite', false, ['dropIfHeld' => true]])]
	#[TestWith(['sqlite', false, ['wait' => 0.01, 'minHold' => 600.0]])]
	public function testItIsNeitherCopiedNorLost(string $driver, bool $isBatch, array $options): void
	{
		$transport = ['dsn' => 'doctrine://default?auto_setup=0&redeliver_timeout=1'];
		$shop = $this->shop($driver, [
			'messenger' => ['transports' => ['async' => $transport]],
			'redislock' => ['messenger' => ['wake' => true]],
		]);
		$note = static fn (string $body) => new Work(fn (Connection $db) => $db->insert('notes', ['body' => $body]));
		$message = $isBatch ? new BatchWork($note('again')) : $note('again');
		$shop->queue($message, new LockStamp('a', ...$options, fenceWrites: true));
		// On MySQL, some versions of Messenger keep a handled row for a while, with a date in the year 9999.
		$queued = "SELECT id FROM messenger_messages WHERE delivered_at IS NULL OR delivered_at < '9999-01-01'";
		[$id] = $shop->column($queued);
		$holder = $shop->service(Client::class)->lock('a', 600.0, label: $message::class . " $id");
		$holder->acquire();
		if (isset($options['minHold'])) {
			$holder->release(minHold: $options['minHold']);
		}
		$shop->queue($note('next'), Shop::stamp('b'));
		$shop->consume();
		$this->assertSame([[$id], ['next']], [$shop->column($queued), $shop->notes()]);
		$this->assertSame('warning', $shop->service('logger')->first('redeliver_timeout')['level']);

		$shop->service(Client::class)->forceRelease('a');
		$shop->other->exec("UPDATE messenger_messages SET delivered_at = '2001-01-01 00:00:00' WHERE id = $id");
		$this->assertSame(['handled'], array_unique($shop->consume()));
		$this->assertSame([[], ['again', 'next']], [$shop->column($queued), $shop->notes()]);
	}
}
