<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\DBAL\Exception as DbalException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Fence\Webhook\RefundWebhook;
use RedisLock\Symfony\Tests\Fence\Webhook\WebhookTestCase;
use RedisLock\Tests\Support\Php;
use stdClass;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Component\Console\Tester\CommandTester;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use TypeError;
use ValueError;

#[Group('fence')]
final class OnceServiceTest extends WebhookTestCase
{
	/** @var array<int, resource> */
	private array $processes = [];

	protected function tearDown(): void
	{
		foreach ($this->processes as $process) {
			proc_terminate($process, SIGKILL);
			proc_close($process);
		}
		parent::tearDown();
	}

	public function testAWorkerNeedsNoRedisServer(): void
	{
		$this->start('lockless');
		$this->app->service('messenger.default_bus')->dispatch(new stdClass(), [new TransportNamesStamp('broker')]);
		$worker = new CommandTester((new Application($this->app))->find('messenger:consume'));
		$this->assertSame(0, $worker->execute(['receivers' => ['broker'], '--limit' => 1, '--no-reset' => true]));
		$this->assertNotNull($this->app->service('logger')->first('Error thrown while handling message'));
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAControllerNeedsNoSetting(string $driver): void
	{
		$this->start('web', $driver);
		$request = fn () => $this->app->handle(new Request(
			attributes: ['_controller' => RefundWebhook::class],
			content: '{"id": 1, "wallet": 1, "cents": 250}',
		), catch: false)->getStatusCode();
		$this->assertSame([204, 204, 1250], [$request(), $request(), $this->cents()]);
		$this->assertSame(
			['info refund:1: once() skipped the callback because this ID has already been processed'],
			$this->takeLog(),
		);
	}

	public function testAnApplicationThatDoesNotUseItGetsNeitherTableNorMiddleware(): void
	{
		$this->start('unused');
		$this->assertFalse($this->db->createSchemaManager()->tablesExist(['redislock_fences']));
		$classes = array_map(get_class(...), $this->db->getConfiguration()->getMiddlewares());
		$this->assertSame([], preg_grep('/RedisLock/', $classes));
	}

	#[TestWith(['bus'])]
	#[TestWith(['prefixed'])]
	public function testItSharesItsIdsWithMessages(string $environment): void
	{
		$this->start($environment);
		$results = [$this->service()->run('a', $this->charge(...))];
		$this->consume(function () use (&$results): void {
			$results[] = $this->lock()->once('a', $this->charge(...));
			$results[] = $this->lock()->once('b', $this->charge(...));
		});
		// With doctrine_transaction and DBAL 3, it sends no statement of its own before the id.
		$this->db->close();
		$this->consume(function () use (&$results): void {
			$results[] = $this->service()->run('b', $this->charge(...));
		}, isFenced: false);
		$this->assertSame([[true, false, true, false], 500], [$results, $this->cents()]);
	}

	public function testAListOfPartsAndItsStringSkipEachOther(): void
	{
		$this->start('bus');
		// This is how version 2.2 has stored the ID "fee:2027-01:7".
		$this->other->prepare('INSERT INTO redislock_fences (resource, fence, checks) VALUES (CAST(? AS BLOB), ?, 1)')
			->execute(['}:redislock:once:' . hash('sha256', ':fee:2027-01:7'), time() * 1_000_000]);
		$run = fn (string|array $id): bool => $this->service()->run($id, $this->charge(...));
		$results = [$run(['fee', '2027-01', 7]), $run(['fee', 0]), $run('fee:0'), $run(['c#']), $run(['c#'])];
		$this->consume(function () use (&$results): void {
			$once = fn (string|array $id): bool => $this->lock()->once($id, $this->charge(...));
			array_push($results, $once(['fee', '2027-01', 7]), $once(['fee', 8]), $once('fee:8'));
		});
		$this->assertSame([[false, true, false, true, false, false, true, false], 250], [$results, $this->cents()]);
	}

	public function testACollectionIsAListOfParts(): void
	{
		$this->start('bus');
		$run = fn (int $id): bool => $this->service()->run(new ArrayCollection(['fee', $id]), $this->charge(...));
		$results = [$run(1), $run(2), $run(1)];
		$this->consume(function () use (&$results): void {
			$results[] = $this->lock()->once(new ArrayCollection(['fee', 2]), $this->charge(...));
		});
		$this->assertSame([[true, true, false, false], 500], [$results, $this->cents()]);
	}

	public function testNoOtherIterableIsAListOfParts(): void
	{
		$this->start('bus');
		// A call from array_map() has no strict types.
		$run = fn (object $id): bool => array_map($this->service()->run(...), [$id], [$this->charge(...)])[0];
		$event = simplexml_load_string('<event><id>7</id></event>');
		$this->assertSame([true, false], [$run($event->id), $run($event->id)]);
		// Its keys repeat, so an array of it would lack the customer.
		$parts = static function (): iterable {
			yield from ['customer', 1];
			yield from ['month', 5];
		};
		$this->expectException(TypeError::class);
		$run($parts());
	}

	#[TestWith([['fee', null]])]
	#[TestWith([['fee', '', 7]])]
	#[TestWith([['fee' => 7]])]
	#[TestWith([[]])]
	public function testAnIncompleteListIsRefusedAtItsFirstCall(array $id): void
	{
		$this->start('bus');
		$problems = [$this->failureOf(fn () => $this->service()->run($id, $this->charge(...)))::class];
		$this->consume(function () use ($id, &$problems): void {
			$problems[] = $this->failureOf(fn () => $this->lock()->once($id, $this->charge(...)))::class;
		});
		$this->assertSame([[ValueError::class, ValueError::class], 1000], [$problems, $this->cents()]);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testInsideAFencedHandlerItIsFenced(string $driver): void
	{
		$this->start('bus', $driver);
		$attempts = 0;
		$callback = function () use (&$attempts): void {
			$this->charge();
			if ($attempts++ === 0) {
				$this->other->beginTransaction();
				(new FenceGuard($this->other))->check('a', $this->lock()->fence + 1);
				$this->other->commit();
			}
		};
		$fates = $this->consume(fn () => $this->service()->run('id', $callback));
		$this->assertSame([['StaleFenceException', 'handled'], 750], [$fates, $this->cents()]);
	}

	public function testItDoesNotHideAForgottenFence(): void
	{
		$this->start('bus');
		$handler = fn () => $this->service()->run('outer', fn () => $this->lock()->once('id', $this->charge(...)));
		$problem = $this->failureOf(fn () => $this->send('sync', $handler, Shop::stamp(fenceWrites: false)));
		$this->assertStringContainsString('RedisLock\Symfony\Once::run()', $problem->getMessage());
		$this->assertSame(['CannotFenceException', 1000], [Shop::cause($problem), $this->cents()]);
	}

	public function testBadInputNamesTheCause(): void
	{
		$this->start('web');
		$run = fn (string $id, ?string $connection = null) =>
			$this->failureOf(fn () => $this->service()->run($id, $this->charge(...), $connection));
		$this->assertStringContainsString('1 to 1024 bytes', $run('')->getMessage());
		$this->assertStringContainsString('"typo"', $run('id', 'typo')->getMessage());
		$this->assertStringContainsString('"other" in redislock.fence_connections', $run('id', 'other')->getMessage());
		$this->assertStringContainsString('List the default connection', $run('id', 'other')->getMessage());
		$this->assertStringContainsString('Create the fence table on both', $run('id', 'other')->getMessage());
		$this->assertFalse($this->app->service('doctrine')->getConnection('other')->isTransactionActive());
		$this->other->exec('DROP TABLE redislock_fences');
		$this->assertInstanceOf(CannotFenceException::class, $missing = $run('id'));
		$this->assertStringContainsString('migration', $missing->getMessage());
		$this->assertSame([false, 1000], [$this->db->isTransactionActive(), $this->cents()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testACallbackThatEndsTheTransactionWritesNothing(string $driver): void
	{
		$this->start('web', $driver);
		$db = $this->db;
		$write = static fn () => $db->executeStatement('UPDATE wallets SET cents = cents - 250');
		$ends = [$db->commit(...), $db->rollBack(...), $db->close(...), $db->beginTransaction(...)];
		$ends[] = static fn () => $db->transactional(static fn () => $db->executeStatement('ROLLBACK'));
		foreach ($ends as $index => $end) {
			$this->failureOf(fn () => $this->service()->run('id', static function () use ($write, $end): void {
				$write();
				try {
					$end();
				} catch (DbalException) {
				}
				$write();
			}));
			$this->assertSame([0, 1000], [$db->getTransactionNestingLevel(), $this->cents()], "no. $index");
		}
		$this->assertSame([true, 750], [$this->service()->run('id', $write), $this->cents()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testEightProcessesWithOneIdOfWhichThreeAreKilled(string $driver): void
	{
		$this->start('web', $driver);
		$callers = array_map(fn () => $this->caller('event:1'), range(0, 7));
		foreach ($callers as [, $output]) {
			$this->assertMatchesRegularExpression('/^\d+$/', fgets($output));
		}
		$outcomes = [];
		while ($callers !== []) {
			$ready = array_map(static fn (array $pipes) => $pipes[1], $callers);
			$this->assertGreaterThan(0, stream_select($ready, $none, $none, 120));
			$index = array_key_first($ready);
			$line = trim((string) fgets($ready[$index]));
			if ($line === 'written' && count($callers) <= 5) {
				fwrite($callers[$index][0], "commit\n");
				continue;
			}
			if ($line === 'written') {
				proc_terminate($this->processes[$index], SIGKILL);
				// Before its STDIN is closed, which would let it commit.
				stream_get_contents($ready[$index]);
			}
			$outcomes[] = $line;
			unset($callers[$index]);
		}
		$this->assertEquals(['written' => 3, 'ran' => 1, 'skipped' => 4], array_count_values($outcomes));
		$this->assertSame(750, $this->cents());
	}

	/** SQLite has only the machine's clock. */
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testAWrongClockLosesNoIdAndRefusesNoMessage(string $driver): void
	{
		$this->start('bus', $driver);
		require_once dirname(__DIR__, 4) . '/tests/php/faults/clock.inc';
		$clock = new \WallClock();
		$cleanUp = new CommandTester((new Application($this->app))->find('redislock:clean-up'));
		foreach (['ahead' => 365 * 86400, 'behind' => -365 * 86400] as $id => $shift) {
			$clock->set($shift);
			[$input, $output] = $clock->inPhp(fn () => $this->caller($id));
			fclose($input);
			$this->assertEqualsWithDelta(time() + $shift, (int) fgets($output), 3600);
			$this->assertSame("written\nran\n", stream_get_contents($output));
		}
		$times = $this->column('SELECT fence FROM redislock_fences');
		$this->assertEqualsWithDelta([time() * 1e6, time() * 1e6], $times, 3600e6);
		$cleanUp->execute([]);
		$this->assertSame("default: 0 deleted\n", $cleanUp->getDisplay());
		$handler = fn () =>
			array_map(fn ($id) => $this->lock()->once($id, $this->charge(...)), ['ahead', 'behind', 'new']);
		$this->assertSame([['handled'], 250], [$this->consume($handler), $this->cents()]);

		$this->other->exec('UPDATE redislock_fences SET fence = fence - 6000000000000 WHERE fence = ' . min($times));
		$cleanUp->execute([]);
		$this->assertTrue($this->service()->run('ahead', $this->charge(...)), 'The clean-up deletes old ids');
	}

	/** There the id has the writer's time, and one from a clock that is behind is deleted early. */
	public function testOnSqliteAClockThatIsAheadRefusesNoMessage(): void
	{
		$this->start('bus');
		require_once dirname(__DIR__, 4) . '/tests/php/faults/clock.inc';
		$clock = new \WallClock(365 * 86400);
		[$input, $output] = $clock->inPhp(fn () => $this->caller('ahead'));
		fclose($input);
		$this->assertStringEndsWith("written\nran\n", stream_get_contents($output));
		(new CommandTester((new Application($this->app))->find('redislock:clean-up')))->execute([]);
		$handler = fn () => array_map(fn ($id) => $this->lock()->once($id, $this->charge(...)), ['ahead', 'new']);
		$this->assertSame([['handled'], 500], [$this->consume($handler), $this->cents()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAfterExitAShutdownFunctionCanUseTheOrm(string $driver): void
	{
		$this->start('web', $driver);
		[$input, $output] = $this->caller('id');
		fwrite($input, "exit\n");
		$this->assertMatchesRegularExpression('/^\d+\nwritten\n$/', stream_get_contents($output));
		// The receipt has the balance that the shutdown function has found.
		$this->assertSame([[1000], 1000], [$this->column('SELECT id FROM receipts'), $this->cents()]);
		$this->assertSame([true, 750], [$this->service()->run('id', $this->charge(...)), $this->cents()]);
	}

	/** @return array{resource, resource} STDIN and STDOUT of a process that has neither Redis nor the extension */
	private function caller(string $id): array
	{
		$command = [...Php::without('redislock'), __DIR__ . '/../Fence/Webhook/caller.php', $id];
		$environment = ['REDISLOCK_DSN' => ''] + getenv();
		$streams = [['pipe', 'r'], ['pipe', 'w'], ['redirect', 1]];
		$this->processes[] = proc_open($command, $streams, $pipes, null, $environment);
		return $pipes;
	}
}
