<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/** An application that has not set fence_writes loses no message if it lacks what fenced writes need. */
#[Group('fence')]
final class ReadinessTest extends FenceTestCase
{
	private const DELETES = ['messenger' => ['failure_transport' => null]];

	private int $payments = 0;

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testNoWorkerStartsWithoutTheTable(string $driver): void
	{
		$shop = $this->shop($driver, ['fenced' => true]);
		$shop->queue(new Work($this->payAndRecord(...)), new LockStamp('a'));
		$shop->dropTables('redislock_fences');
		$problem = $this->failureOf($shop->consume(...));
		$this->assertStringMatchesFormat(
			'%sredislock_fences is missing: generate and run a migration%sset redislock.fence_writes to false%s',
			$problem->getMessage(),
		);
		$this->assertSame([0, [1]], [$this->payments, $shop->column('SELECT COUNT(*) FROM messenger_messages')]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testNoHandlerAndNoCallbackStartsWithoutTheTable(string $driver): void
	{
		$shop = $this->shop($driver, ['fenced' => true]);
		$handle = fn () => $shop->handle($this->payAndRecord(...), new LockStamp('a'));
		$shop->dropTables('redislock_fences');
		$run = fn () => $shop->service('fenced')->run('a', fn () => $this->payAndRecord($shop->db));
		foreach ([$handle, $run, static fn () => $shop->db->transactional($handle)] as $way) {
			$this->assertInstanceOf(CannotFenceException::class, $this->failureOf($way));
		}
		$this->assertSame([0, []], [$this->payments, $shop->notes()]);
	}

	public function testARunningWorkerRequeuesAMessageThatFindsNoTable(): void
	{
		$shop = $this->shop('sqlite', ['retries' => 0]);
		$shop->queue(new Work(static fn () => $shop->dropTables('redislock_fences')));
		$shop->queue(new Work($this->payAndRecord(...)), new LockStamp('a'));
		$this->assertSame(['handled', 'handled'], array_slice($shop->consume(), 0, 2));
		$this->assertSame([0, [1]], [$this->payments, $shop->column('SELECT COUNT(*) FROM messenger_messages')]);
	}

	public function testADriverThatCannotBeFencedIsRefusedBeforeTheHandler(): void
	{
		$shop = $this->shop('sqlite', [
			'connections' => ['native' => ['driver' => 'sqlite3', 'memory' => true]],
			'redislock' => ['fence_connections' => ['default', 'native']],
		]);
		$problem = $this->failureOf(fn () => $shop->handle($this->payAndRecord(...), new LockStamp('a')));
		$this->assertStringMatchesFormat('%s"native"%sthe driver pdo_pgsql%sfence_writes%s', $problem->getMessage());
		$this->assertSame(0, $this->payments);
	}

	public function testADatabaseThatIsDownDoesNotStopAHandlerThatDoesNotNeedIt(): void
	{
		$shop = $this->shop('sqlite', [
			'connections' => ['away' => ['driver' => 'pdo_sqlite', 'path' => '/dev/null/away']],
			'redislock' => ['fence_connections' => ['away']],
		]);
		$this->assertSame(7, $shop->handle(static fn (): int => 7, new LockStamp('a')));
	}

	public function testTheCheckTakesNoSnapshotInTheSendersTransaction(): void
	{
		$shop = $this->shop();
		$isolate = static fn (Connection $db) => $db->executeStatement('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
		$level = $shop->db->transactional(static function (Connection $db) use ($shop, $isolate): string {
			$shop->handle($isolate, new LockStamp('a'));
			return $db->fetchOne('SHOW transaction_isolation');
		});
		$this->assertSame('serializable', $level);
	}

	public function testNoWorkerStartsWithoutAFailureTransport(): void
	{
		$shop = $this->shop('sqlite', self::DELETES + ['once' => true]);
		$shop->queue(new Work($this->payAndRecord(...)), new LockStamp('a'));
		$this->assertStringMatchesFormat(
			'The transport "async" has no failure transport%sframework.messenger.failure_transport%sfence_writes%s',
			$this->failureOf($shop->consume(...))->getMessage(),
		);
		$this->assertSame([0, [1]], [$this->payments, $shop->column('SELECT COUNT(*) FROM messenger_messages')]);
	}

	#[TestWith([['redislock' => ['fence_writes' => true]] + self::DELETES])]
	#[TestWith([['redislock' => ['fence_writes' => false]] + self::DELETES])]
	#[TestWith([['messenger' => [
		'failure_transport' => null,
		'transports' => ['async' => ['failure_transport' => 'discard']],
	]]])]
	public function testEachWayOutLetsTheWorkerStart(array $settings): void
	{
		$shop = $this->shop('sqlite', $settings + ['once' => true]);
		$shop->queue(new Work($this->payAndRecord(...)), new LockStamp('a'));
		$this->assertSame([['handled'], ['paid']], [$shop->consume(), $shop->notes()]);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testOnlyAnApplicationThatLocksMessagesNeedsTheTable(bool $addsStamps): void
	{
		// The file of this class is the only sign of a lock.
		$services = static fn (ContainerBuilder $container) => $container->register('sender', self::class)
			->setAutoconfigured($addsStamps);
		$config = ['redislock' => [], 'doctrine' => ['dbal' => ['driver' => 'pdo_sqlite', 'memory' => true]]];
		$app = new Kernel($config, [Databases::class], $services);
		$needsTable = $app->get(Databases::class)->needsTable($app->get('database_connection'));
		try {
			$app->work();
		} catch (CannotFenceException $refusal) {
		}
		$this->assertSame([$addsStamps, $addsStamps], [$needsTable, isset($refusal)]);
	}

	private function payAndRecord(Connection $db): void
	{
		$this->payments++;
		$db->insert('notes', ['body' => 'paid']);
	}
}
