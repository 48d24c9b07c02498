<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use Doctrine\DBAL\Exception as DbalException;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Support\Connections;
use RedisLock\Symfony\Tests\Fence\App\BatchWork;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

#[Group('fence')]
final class OnceTest extends FenceTestCase
{
	private const IN_TRANSACTION = ['middleware' => ['doctrine_transaction']];

	private Shop $app;

	protected function tearDown(): void
	{
		parent::tearDown();
		unset($this->app);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testARetryAndASecondDispatchDoNotRepeatTheWrites(string $driver): void
	{
		$this->app = $this->shop($driver);
		$results = [];
		$work = new Work(function () use (&$results): void {
			$results[] = $this->lock()->once('id', $this->increment(...));
			if (count($results) === 1) {
				throw new DomainException();
			}
		});
		$this->app->queue($work, Shop::stamp());
		$this->app->queue($work, Shop::stamp('b'));
		$this->assertSame(['DomainException', 'handled', 'handled'], $this->app->consume());
		$this->assertSame([[true, false, false], [1, 0]], [$results, $this->app->counters()]);
	}

	/** A batch runs during the dispatch of its last message, or of the one with which an idle worker flushes it. */
	public function testAMarkedIdDoesNotFailAnotherMessageOfTheBatch(): void
	{
		$this->app = $this->shop('sqlite');
		$this->handleOnce();
		$this->app->other->exec('UPDATE redislock_fences SET checks = ' . Unfinished::AfterCommit->value);
		$this->assertSame('UnfinishedException', Shop::cause($this->failureOf($this->handleOnce(...))));
		$lock = $this->app->handle(fn () => $this->lock());
		$skips = new Work(fn () => $lock->once('id', $this->increment(...)));
		$this->app->queue(new BatchWork($skips), Shop::stamp());
		$this->app->queue(new BatchWork(new Work()), Shop::stamp('b'));
		$this->assertSame(['UnfinishedException', 'handled'], $this->app->consume());
		$this->app->queue(new BatchWork($skips), Shop::stamp());
		$this->assertSame([['UnfinishedException'], [1, 0]], [$this->app->consume(), $this->app->counters()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheIdIsRolledBackWithTheBusOrTheTest(string $driver): void
	{
		$this->app = $this->shop($driver, self::IN_TRANSACTION);
		$this->failureOf(fn () => $this->app->handle(fn () =>
			[$this->lock()->once('id', $this->increment(...)), throw new DomainException()]));
		$this->app->db->beginTransaction();
		$this->assertSame([true, false], [$this->handleOnce(), $this->handleOnce()]);
		$this->app->db->rollBack();
		$this->assertSame([0, 0], $this->app->counters());
		$this->assertSame([true, false, [1, 0]], [$this->handleOnce(), $this->handleOnce(), $this->app->counters()]);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testAnOvertakenHandlerLeavesNoId(string $driver): void
	{
		$this->app = $this->shop($driver);
		$this->assertRefused(fn () => $this->handleOnce(fn () => [$this->increment(), $this->app->overtake()]));
		$this->assertSame([0, 0], $this->app->counters());
		$this->assertSame([true, [1, 0]], [$this->handleOnce(), $this->app->counters()]);
	}

	#[TestWith([[]])]
	#[TestWith([self::IN_TRANSACTION])]
	public function testNoFlushWritesWhatAFailedCallbackHasChanged(array $settings): void
	{
		$this->app = $this->shop('pgsql', $settings);
		// Without them, DBAL 3 lets nothing commit after a nested rollback. DBAL 4 always has them.
		$this->app->db->setNestTransactionsWithSavepoints(true);
		$handler = function (string $body): void {
			try {
				$this->lock()->once('id', fn () => [$this->increment(), throw new DomainException()]);
			} catch (DomainException) {
				$this->app->entities->persist(new Note($body));
				$this->app->entities->flush();
			}
		};
		$this->app->handle(static fn () => $handler('nothing was loaded'));
		$problem = $this->failureOf(fn () => $this->app->handle(static fn () => $handler('a note was loaded')));
		$this->assertSame('EntityManagerClosed', Shop::cause($problem));
		$this->assertSame([['nothing was loaded'], [0, 0]], [$this->app->notes(), $this->app->counters()]);
		// All that a worker with --no-reset does before its next message.
		$this->app->service(Connections::class)->refresh();
		$this->assertSame([true, [1, 0]], [$this->handleOnce(), $this->app->counters()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testACallbackThatEndsTheTransactionWritesNothing(string $driver): void
	{
		$this->app = $this->shop($driver);
		$db = $this->app->db;
		$write = static fn () => $db->executeStatement('UPDATE counters SET n = n + 1');
		// The raw ROLLBACK leaves what a deadlock on MySQL leaves: DBAL counts a transaction that is gone.
		$ends = [$db->commit(...), $db->rollBack(...), $db->close(...), $db->beginTransaction(...)];
		$ends[] = static fn () => $db->transactional(static fn () => $db->executeStatement('ROLLBACK'));
		$ends[] = static fn () => [$db->beginTransaction(), $db->executeStatement('ROLLBACK')];
		foreach ($ends as $index => $end) {
			$this->failureOf(fn () => $this->handleOnce(static function () use ($write, $end): void {
				$write();
				try {
					$end();
				} catch (DbalException) {
				}
				$write();
			}));
			$this->assertSame([0, [0, 0]], [$db->getTransactionNestingLevel(), $this->app->counters()], "no. $index");
		}
		$this->assertSame([true, [1, 0]], [$this->handleOnce(), $this->app->counters()]);
	}

	public function testWithoutAFenceItNamesTheRemedy(): void
	{
		$this->app = $this->shop('sqlite');
		$once = fn (?string $connection = null) => $this->lock()->once('id', $this->increment(...), $connection);
		$mutex = $this->app->service(Client::class)->lock('c');
		$attempts = [
			fn () => $this->app->handle(static fn () => $once(), Shop::stamp(fenceWrites: false)),
			fn () => $this->app->handle(static fn () => $once('other')),
			fn () => (new MessageLock('c', 1, $mutex))->once('id', $this->increment(...)),
		];
		foreach ($attempts as $attempt) {
			$problem = $this->failureOf($attempt);
			$this->assertInstanceOf(CannotFenceException::class, $problem->getPrevious() ?? $problem);
			$this->assertStringContainsString('fenceWrites: true', $problem->getMessage());
		}
		$this->assertSame([0, 0], $this->app->counters());
	}

	public function testATestThatBuildsTheLockItself(): void
	{
		$this->app = $this->shop('sqlite');
		$mutex = $this->app->service(Client::class)->lock('a');
		$lock = new MessageLock('a', 1, $mutex, doctrine: $this->app->service('doctrine'));
		$once = fn () => $lock->once('id', $this->increment(...));
		$this->assertSame([true, false, [1, 0]], [$once(), $once(), $this->app->counters()]);
	}

	/** The running handler's argument. */
	private function lock(): MessageLock
	{
		return array_reverse($this->app->service(Checkpoints::class)->locks())[0];
	}

	private function increment(): void
	{
		$this->app->entities->find(Counter::class, 1)->n++;
	}

	private function handleOnce(?Closure $callback = null): bool
	{
		return $this->app->handle(fn () => $this->lock()->once('id', $callback ?? $this->increment(...)));
	}
}
