<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

#[Group('fence')]
final class OnceInTransactionTest extends FenceTestCase
{
	/** The raw ROLLBACK leaves what Galera leaves when another node wins: a transaction that is gone, and no error. */
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheCallbacksExceptionDoesNotHideTheEndOfTheTransaction(string $driver): void
	{
		$app = $this->shop($driver, ['middleware' => ['doctrine_transaction']]);
		$db = $app->db;
		$lock = static fn () => array_reverse($app->service(Checkpoints::class)->locks())[0];
		$db->setNestTransactionsWithSavepoints(true);
		$this->failureOf(fn () => $app->handle(function () use ($db, $lock): void {
			$db->executeStatement('UPDATE counters SET n = n - 1 WHERE id = 1');
			try {
				$lock()->once('id', fn () => [$db->executeStatement('ROLLBACK'), throw new DomainException()]);
			} catch (DomainException) {
				$db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 2');
			}
		}));
		$this->assertSame([0, 0], $app->counters());
		$this->assertTrue($app->handle(fn () => $lock()->once('id', static fn () => null)));
	}
}
