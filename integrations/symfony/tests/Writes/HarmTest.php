<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Client;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Unfenced;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** What the hidden transaction of an autocommit write could change: it works as before, or is refused clearly. */
#[Group('fence')]
final class HarmTest extends FenceTestCase
{
	public function testMySqlStatementsThatCannotBeFenced(): void
	{
		$shop = $this->shop('mysql');
		$write = static fn (Connection $db) => $db->executeStatement('UPDATE counters SET n = n + 1');
		$rows = static fn (Connection $db) => [$write($db), $db->fetchOne('SELECT ROW_COUNT()')];
		$locked = static fn (Connection $db) =>
			[$db->executeStatement('LOCK TABLES counters WRITE'), $write($db), $db->executeStatement('UNLOCK TABLES')];
		$warnings = static fn (Connection $db) => [$write($db), $db->fetchAllNumeric('SHOW WARNINGS')];
		foreach (['LOCK TABLES' => $locked, 'ROW_COUNT()' => $rows, 'warnings' => $warnings] as $what => $handler) {
			$problem = $this->failureOf(static fn () => $shop->handle($handler))->getPrevious();
			$this->assertInstanceOf(CannotFenceException::class, $problem);
			$this->assertStringContainsString($what, $problem->getMessage());
		}
		// The remedies that the messages name.
		$this->assertSame([2, 2], $shop->handle(static fn (Connection $db) => $db->transactional($rows)));
		$this->assertSame(2, $shop->handle(static fn ($db) => Unfenced::run(static fn () => $locked($db)))[1]);
	}

	/** The server reports only a conflict, as MariaDB 11.6 and newer does by default. */
	public function testACheckApartFromItsCommitAtRepeatableRead(): void
	{
		$shop = $this->shop('pgsql', ['connections' => ['default' => ['logging' => true]]]);
		$this->assertRefused(static fn () => $shop->handle(static fn ($db) => $db->transactional(static fn () => [
			$db->executeStatement('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ'),
			$db->insert('notes', ['body' => 'x']),
			$shop->overtake(),
		])));
		$this->assertSame([], $shop->notes());
	}

	public function testMySqlKeepsItsSessionAsItWas(): void
	{
		$shop = $this->shop('mysql');
		$shop->db->executeStatement('SET wait_timeout = 1234');
		$session = static fn (Connection $db) => $db->fetchNumeric('SELECT @@wait_timeout, @@autocommit');
		$id = $shop->handle(static fn (Connection $db) =>
			[$db->insert('notes', ['body' => 'x']), $db->fetchOne('SELECT LAST_INSERT_ID()')]);
		$this->assertSame($shop->column('SELECT id FROM notes'), [$id[1]]);
		$this->assertSame([1234, 1], $session($shop->db));
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAHandlerThatAlsoChecksItsFenceItself(string $driver): void
	{
		$shop = $this->shop($driver);
		$fence = static fn (): int => $shop->service(Client::class)->inspect('a')['fence'];
		$shop->handle(static fn (Connection $db) => $db->transactional(static fn () => [
			(new FenceGuard($db->getNativeConnection()))->check('a', $fence()),
			$db->insert('notes', ['body' => 'x']),
		]));
		$this->assertSame(['x'], $shop->notes());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testARefusalNamesTheNewerFence(string $driver): void
	{
		$shop = $this->shop($driver);
		$late = static fn (Connection $db) =>
			[$db->fetchOne('SELECT 1'), $shop->overtake(), $db->delete('counters', ['id' => 1])];
		$message = $this->failureOf(static fn () => $shop->handle($late))->getMessage();
		[$newer] = $shop->column('SELECT fence FROM redislock_fences');
		$this->assertStringContainsString("has recorded fencing token $newer,", $message);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testDbalWithoutAutoCommit(string $driver): void
	{
		$shop = $this->shop($driver);
		$shop->db->setAutoCommit(false);
		$shop->db->close();
		$write = static fn (Connection $db) => [$db->executeStatement('UPDATE counters SET n = n + 1'), $db->commit()];
		$shop->handle($write);
		$late = static fn (Connection $db) => [$write($db), $shop->overtake(), $write($db)];
		$this->assertRefused(static fn () => $shop->handle($late));
		$this->assertSame([2, 2], $shop->counters());
	}
}
