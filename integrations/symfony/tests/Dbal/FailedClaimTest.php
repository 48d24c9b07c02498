<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Dbal;

use Doctrine\DBAL\Exception\DriverException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A claim can wait and fail where the application only begins a transaction. DBAL has counted it by then. */
#[Group('fence')]
final class FailedClaimTest extends FenceTestCase
{
	private const SHORT_WAIT = [
		'pgsql' => "SET lock_timeout = '50ms'",
		'mysql' => 'SET innodb_lock_wait_timeout = 1',
		'sqlite' => 'PRAGMA busy_timeout = 50',
	];

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheNextMessageCommits(string $driver): void
	{
		$shop = $this->shop($driver);
		$note = fn (string $body) => $shop->handle(fn () =>
			$shop->db->transactional(fn () => $shop->db->insert('notes', ['body' => $body])));
		$note('first');

		$shop->db->executeStatement(self::SHORT_WAIT[$driver]);
		$shop->other->exec('BEGIN');
		$shop->other->exec('UPDATE redislock_fences SET checks = checks + 1');
		$failure = $this->failureOf(fn () => $note('blocked'));
		$shop->other->exec('COMMIT');
		$this->assertInstanceOf(DriverException::class, $failure->getPrevious());
		$this->assertSame(0, $shop->db->getTransactionNestingLevel());

		$note('next');
		$this->assertSame(['first', 'next'], $shop->notes());
		$shop->db->close();
	}
}
