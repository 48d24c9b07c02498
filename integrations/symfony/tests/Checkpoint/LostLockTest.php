<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use Composer\Autoload\ClassLoader;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\LostException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\App\Libraries;
use RedisLock\Symfony\Tests\App\Message\BatchJob;
use RedisLock\Symfony\Tests\App\Message\LibraryJob;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\BareMiddleware;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Symfony\Tests\Support\Worker;
use Symfony\Component\DependencyInjection\Container;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** A handler that loses its lock stops, and no other message is harmed. LOSSES=1000 makes the random test longer. */
final class LostLockTest extends TestCase
{
	private const LIBRARIES = ['transaction', 'cache', 'mail', 'http', 'socket'];

	private ?App $app = null;
	private ?Worker $peer = null;

	protected function tearDown(): void
	{
		$this->app?->stop();
		$this->peer?->signal(SIGKILL);
		$this->peer?->wait();
	}

	private function app(?float $grace): App
	{
		Redis::shared()->command('FLUSHALL');
		$command = ['setpriv', '--pdeathsig', 'KILL', PHP_BINARY, '-n', __DIR__ . '/../Support/peer.php'];
		$this->peer = new Worker($command, Folder::make('peer'));
		Eventually::true('the peer listens', fn () => str_ends_with($this->peer->output(), "\n"));
		[$smtp, $http] = explode(' ', trim($this->peer->output()));
		array_map(putenv(...), ["PEER=$smtp", "WEB=$http", 'CACHE_DSN=' . Redis::shared()->symfonyDsn()]);
		$settings = ['libraries' => true, 'redislock' => ['timeout' => 30.0, 'messenger' => ['grace' => $grace]]];
		return $this->app = new App(Redis::shared(), $settings);
	}

	/** Queues a message that loses its lock, and behind it one that uses every library. */
	private function queueLoss(string $label, array $steps, float $after = 0.0): array
	{
		// Reading the fence does not throw if the lease runs out before the loss is found, as on a busy machine.
		$ttl = $steps === ['fence'] ? 9.0 : 0.3;
		$this->app->dispatch(new LibraryJob($label, $steps, $after), [new LockStamp($label, $ttl)]);
		$this->app->dispatch(new LibraryJob("after $label", self::LIBRARIES));
		return ["$label: lost", "after $label: done"];
	}

	/** Restarts the worker until the queue is empty, as a supervisor does. Returns what was committed. */
	private function consume(): array
	{
		$this->keepOrder();
		$worker = $this->app->worker();
		while (($left = $this->app->queued()) > 0) {
			Eventually::true('a message ends', fn () => !$worker->isRunning() || $this->app->queued() < $left);
			if (!$worker->isRunning()) {
				$taken = $this->app->pdo->query('SELECT count(delivered_at) FROM messenger_messages')->fetchColumn();
				$this->assertSame(0, $taken, $worker->output());
				$this->assertDoesNotMatchRegularExpression('/Fatal error|In \S+ line/', $worker->output());
				$worker = $this->app->worker();
			}
		}
		return array_map(fn ($row) => "$row[label]: $row[what]", $this->app->rows());
	}

	private function keepOrder(): void
	{
		$this->app->pdo->exec('UPDATE messenger_messages SET available_at = to_timestamp(id)');
	}

	public function testEachCheckpointStopsAHandlerAndKeepsTheWorker(): void
	{
		$app = $this->app(null);
		$database = ['query', 'prepared', 'transaction', 'transactionWithoutRollback'];
		$steps = [...$database, 'cache', 'taggedCache', 'http', 'mail', 'dispatch', 'fence'];
		$expected = array_merge(...array_map(fn ($step) => $this->queueLoss($step, [$step]), $steps));
		$this->assertSame($expected, $this->consume());
		$this->assertCount(1, array_unique(array_column($app->rows(), 'pid')));
		$this->assertSame(count($steps), $app->queued('failed'));
	}

	/** On the polyfill it is the checkpoints that renew the lease. */
	public function testAHandlerOutlivesItsFirstLease(): void
	{
		$steps = array_merge(...array_fill(0, 35, ['pause', 'query']));
		$this->app(1.0)->dispatch(new LibraryJob('A', $steps), [new LockStamp('a', 3.0)]);
		$this->assertSame(['A: done'], $this->consume());
	}

	public function testACatchBlockCanUseTheDatabaseAndTheFence(): void
	{
		$this->app(null)->dispatch(new LibraryJob('A', ['transaction'], 0.0, true), [new LockStamp('a', 3.0)]);
		$this->assertSame(['A: caught', 'A: lost'], $this->consume());
	}

	/** Without a grace time the interruptions land inside DBAL, Predis and the mailer. */
	#[Group('with-the-extension')]
	#[TestWith([1.0])]
	#[TestWith([0.0])]
	public function testLossesAtRandomMoments(float $grace): void
	{
		$app = $this->app($grace);
		$random = new Randomizer(new Mt19937(1));
		$expected = [];
		$losses = intdiv((int) getenv('LOSSES') ?: 24, 2);
		for ($number = 0; $number < $losses; $number++) {
			$steps = array_slice($random->shuffleArray(self::LIBRARIES), 0, $random->getInt(1, 4));
			$steps = $number % 10 === 0 ? ['socket'] : $steps;
			array_push($expected, ...$this->queueLoss("$number", $steps, $random->getInt(0, 100) / 1000));
		}
		$this->assertSame($expected, $this->consume());
		$this->assertSame($losses, $app->queued('failed'));
		$retired = count($app->log('The worker exits'));
		$this->assertGreaterThan(0, $retired);
		// Compares neighbours, because a long run reuses process IDs.
		$pairs = array_chunk(array_column($app->rows(), 'pid'), 2);
		$this->assertCount($retired, array_filter($pairs, fn ($pids) => $pids[0] !== $pids[1]));
	}

	#[Group('with-the-extension')]
	public function testASwallowedInterruptionFailsTheMessageAndEndsTheWorker(): void
	{
		$app = $this->app(0.0);
		$app->dispatch(new LibraryJob('A', ['socket'], 0.0, true), [new LockStamp('a', 3.0)]);
		$app->dispatch(new LibraryJob('B', ['socket']));
		$this->keepOrder();
		$this->assertSame(0, $app->worker()->wait());
		$this->assertSame(['caught', 'lost'], array_column($app->rows(), 'what'));
		$this->assertSame([1, 1], [$app->queued(), $app->queued('failed')]);
		$this->assertSame('a', $app->log('The worker exits')[0]['context']['lock']);
	}

	#[Group('with-the-extension')]
	public function testNoInterruptionWhileABatchIsPending(): void
	{
		$app = $this->app(0.0);
		$app->dispatch(new BatchJob('b', 'B'));
		$app->dispatch(new LibraryJob('A', ['socket', 'query'], 0.0), [new LockStamp('a', 0.3)]);
		$this->assertSame(['A: lost', 'B: processed: held'], $this->consume());
		$this->assertSame([], $app->log('The worker exits'));
	}

	public function testASynchronousMessageLeavesTheCallersTransactionIntact(): void
	{
		$app = $this->app(0.0);
		$app->service(Libraries::class)->db->transactional(function () use ($app) {
			$now = new TransportNamesStamp(['sync']);
			$app->dispatch(new LibraryJob('before', ['query']), [$now]);
			try {
				$job = new LibraryJob('A', ['socket', 'transactionWithoutRollback'], 0.0);
				$app->dispatch($job, [$now, new LockStamp('a', 3.0)]);
				$this->fail('the handler was not stopped');
			} catch (HandlerFailedException $failure) {
				$this->assertInstanceOf(LostException::class, $failure->getPrevious());
				$this->assertStringContainsString('Checkpoints->check', $failure->getPrevious()->getTraceAsString());
			}
			$app->dispatch(new LibraryJob('after', ['socket']), [$now]);
		});
		$this->assertSame(['before', 'after'], array_column($app->rows(), 'label'));
	}

	public function testWithoutTheBundleNoOptionalPackageIsNeeded(): void
	{
		$code = <<<'PHP'
			require $argv[1];
			new RedisLock\Symfony\Handling\HandlerGuard();
			new RedisLock\Symfony\Checkpoint\Checkpoints();
			$loaded = [...get_declared_classes(), ...get_declared_interfaces()];
			echo json_encode(preg_grep('/^(Doctrine|Symfony.*(EventDispatcher|Mailer|Cache))/', $loaded));
			PHP;
		$autoload = dirname((new \ReflectionClass(ClassLoader::class))->getFileName(), 2) . '/autoload.php';
		$process = new Worker([PHP_BINARY, '-r', $code, $autoload], Folder::make('optional'));
		$this->assertSame([0, '[]'], [$process->wait(), $process->output()]);
	}

	public function testWithoutTheBundleThereAreOnlyCheckpoints(): void
	{
		[$client, $none] = [Redis::shared()->client(), new Container()];
		$reached = [];
		$handler = function ($message, $lock) use ($client, &$reached) {
			$client->forceRelease('by hand');
			// The polyfill has no thread to find out. Its lease would simply run out.
			if (!extension_loaded('redislock')) {
				$lock->renew();
			}
			Eventually::true('the loss is known', fn () => !$lock->isHeld());
			usleep(1_200_000);
			$reached[] = 'the checkpoint';
			$reached[] = $lock->fence;
		};
		$bus = new MessageBus([
			BareMiddleware::create($client, new Requirements(2, 0, 60), $none),
			new HandleMessageMiddleware(new HandlersLocator(['*' => [$handler]])),
		]);
		try {
			$bus->dispatch(new \stdClass(), [new LockStamp('by hand'), new ConsumedByWorkerStamp()]);
		} catch (HandlerFailedException $failure) {
			$reached[] = $failure->getPrevious()::class;
		}
		$this->assertSame(['the checkpoint', LostException::class], $reached);
	}
}
