<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use Doctrine\DBAL\Configuration;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\DriverManager;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\LostException;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Dbal\DbalMiddleware;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\Support\BareMiddleware;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Databases;
use Symfony\Component\DependencyInjection\Container;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\HandlerDescriptor;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/** A handler that swallows its LostException neither succeeds nor commits part of a transaction. */
final class SwallowedLossTest extends TestCase
{
	private Checkpoints $checkpoints;
	private Connection $db;

	protected function setUp(): void
	{
		$this->checkpoints = new Checkpoints();
		$params = Databases::parameters('pgsql');
		$config = (new Configuration())->setMiddlewares([new DbalMiddleware($this->checkpoints)]);
		$this->db = DriverManager::getConnection(['driver' => 'pdo_pgsql'] + $params, $config);
		$this->db->executeStatement('CREATE TEMPORARY TABLE notes (note text)');
	}

	protected function tearDown(): void
	{
		$this->db->close();
	}

	public function testTheMessageFails(): void
	{
		$this->assertInstanceOf(LostException::class, $this->handle([fn ($_, $lock) => $this->writeHalf($lock)]));
		$this->assertNull($this->handle([fn ($_, $lock) => $this->lose($lock)]), 'this handler skipped nothing');
	}

	#[Group('with-the-extension')]
	public function testARetrySkipsOnlyHandlersThatFinished(): void
	{
		$second = new HandlerDescriptor(fn () => $this->note('late'), ['alias' => 'second']);
		$failure = $this->handle([fn ($_, $lock) => $this->writeHalf($lock), $second]);
		$this->assertInstanceOf(LostException::class, $failure);
		$failure = $this->handle([fn ($_, $lock) => $this->lose($lock), $second]);
		$this->assertCount(1, $failure->getEnvelope()->all(HandledStamp::class));
	}

	public function testABatchHandlerCannotAcknowledge(): void
	{
		$handler = new class ($this->writeHalf(...)) implements BatchHandlerInterface {
			public function __construct(private $work)
			{
			}

			public function __invoke($message, $ack, $lock): int
			{
				($this->work)($lock);
				$ack->ack();
				return 0;
			}

			public function flush(bool $force): void
			{
			}
		};
		$this->handle([$handler], new AckStamp(function ($envelope, $problem) use (&$outcome) {
			$outcome = [get_debug_type($problem), $envelope->all(HandledStamp::class)];
		}));
		$this->assertSame([LostException::class, []], $outcome);
	}

	#[TestWith(['transactional'])]
	#[TestWith(['savepoint'])]
	#[TestWith(['commit in finally'])]
	#[TestWith(['known loss'])]
	public function testTheCommitRollsBackAndCleanUpCommits(string $case): void
	{
		$failure = $this->handle([function ($_, $lock) use ($case, &$refusal) {
			$half = fn () => $this->writeHalf($lock);
			try {
				match ($case) {
					'transactional' => $this->db->transactional($half),
					'savepoint' => $this->db->transactional(fn ($db) => $db->transactional($half)),
					'commit in finally' => $this->commitInFinally($half),
					'known loss' => $this->db->transactional(fn () => [$this->note('all'), $this->lose($lock)]),
				};
			} catch (\Exception $refusal) {
				$this->db->transactional(fn () => $this->note('clean-up'));
			}
		}]);
		$this->db->beginTransaction();
		$this->note('rolled back by the next message');
		$this->db->rollBack();
		$this->assertCommitted(['clean-up']);
		$this->assertInstanceOf(LostException::class, $failure);
		$this->assertStringContainsString('Rolled back instead of committing', $refusal->getMessage());
	}

	public function testACallerCannotCommitHalfOfASynchronousMessage(): void
	{
		$this->db->beginTransaction();
		$this->handle([fn ($_, $lock) => $this->db->transactional(fn () => $this->writeHalf($lock))]);
		$this->assertNotNull(self::failureOf($this->db->commit(...)));
		$this->db->transactional(fn () => $this->note('next'));
		$this->assertCommitted(['next']);
	}

	#[Group('with-the-extension')]
	public function testNoCommitAfterAnInterruption(): void
	{
		$mutex = Redis::shared()->client()->lock('interrupted', 3.0, renewFor: 60.0);
		$this->checkpoints->add(new MessageLock('interrupted', $mutex->acquire(), $mutex));
		self::failureOf(fn () => $mutex->guard(fn () => $this->commitInFinally(function () {
			$this->note('first half');
			Redis::shared()->client()->forceRelease('interrupted');
			Eventually::true('the interruption comes', fn () => false);
		}), grace: 0.0));
		$this->assertTrue($mutex->wasInterrupted());
		$this->assertCommitted([]);
	}

	private function assertCommitted(array $notes): void
	{
		$this->assertSame(0, $this->db->getTransactionNestingLevel());
		$this->assertFalse($this->db->getNativeConnection()->inTransaction());
		$this->assertSame($notes, $this->db->fetchFirstColumn('SELECT note FROM notes'));
	}

	private function handle(array $handlers, ...$stamps): ?\Exception
	{
		$middleware = BareMiddleware::create(
			Redis::shared()->client(),
			new Requirements(60, 0, 600),
			new Container(),
			checkpoints: $this->checkpoints,
		);
		$bus = new MessageBus([$middleware, new HandleMessageMiddleware(new HandlersLocator(['*' => $handlers]))]);
		return self::failureOf(fn () => $bus->dispatch(new \stdClass(), [new LockStamp('swallowed'), ...$stamps]));
	}

	private function commitInFinally(callable $work): void
	{
		try {
			$this->db->beginTransaction();
			$work();
		} finally {
			$this->db->commit();
		}
	}

	private function writeHalf($lock): void
	{
		$this->note('first half');
		$this->lose($lock);
		self::failureOf(fn () => $this->note('second half'));
	}

	private function lose($lock): void
	{
		Redis::shared()->client()->forceRelease($lock->name);
		$lock->renew();
	}

	private function note(string $note): void
	{
		$this->db->insert('notes', ['note' => $note]);
	}

	private static function failureOf(callable $work): ?\Exception
	{
		try {
			$work();
			return null;
		} catch (\Exception $failure) {
			return $failure;
		}
	}
}
