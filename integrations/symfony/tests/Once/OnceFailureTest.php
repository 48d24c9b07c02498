<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use Doctrine\DBAL\Cache\QueryCacheProfile;
use Doctrine\DBAL\Exception\DeadlockException;
use DomainException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Tests\Fence\Webhook\Entity\Receipt;
use RedisLock\Symfony\Tests\Fence\Webhook\Entity\Wallet;
use RedisLock\Symfony\Tests\Fence\Webhook\WebhookTestCase;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Tests\Support\Databases;
use RedisLock\Tests\Support\Php;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\Console\Output\NullOutput;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;

/** What the next message, request or failure listener finds after a rollback. */
#[Group('fence')]
final class OnceFailureTest extends WebhookTestCase
{
	#[TestWith(['bus'])]
	#[TestWith(['prefixed'])]
	public function testAWorkersListenersCanUseTheOrm(string $environment): void
	{
		$this->start($environment);
		$this->recordOn(WorkerMessageFailedEvent::class);
		$fates = $this->consume($this->chargeAndFailOnce(fn ($callback) => $this->lock()->once('id', $callback)));
		$this->assertSame([['DomainException', 'handled'], [1000], 750], [$fates, $this->receipts(), $this->cents()]);
	}

	public function testSoCanTheListenersOfAMessageThatHasCaughtTheException(): void
	{
		$this->start('bus');
		$this->recordOn(WorkerMessageHandledEvent::class);
		$work = $this->chargeAndFailOnce(fn ($callback) => $this->service()->run('id', $callback));
		$fates = $this->consume(fn () => $this->failureOf($work) instanceof DomainException, isFenced: false);
		$this->assertSame([['handled'], [1000]], [$fates, $this->receipts()]);
	}

	public function testAnExceptionListenerAndTheNextRequestCanUseTheOrm(): void
	{
		$this->start('web');
		$this->recordOn('kernel.exception');
		$events = $this->app->service('event_dispatcher');
		$events->addListener('kernel.exception', static fn ($event) => $event->setResponse(new Response('"failed"')));
		$action = $this->chargeAndFailOnce(fn ($callback) => $this->service()->run('id', $callback));
		$results = [$this->app->request($action, catch: true), $this->app->request($action, catch: true)];
		$this->assertSame([['failed', true], [1000], 750], [$results, $this->receipts(), $this->cents()]);
	}

	public function testSoCanTheListenerOfAFailedCommand(): void
	{
		$this->start('web');
		$this->recordOn('console.error');
		$console = new Application($this->app);
		$work = $this->chargeAndFailOnce(fn ($callback) => $this->service()->run('id', $callback));
		$console->register('charge')->setCode(static fn (): int => (int) $work());
		$problem = $this->failureOf(static fn () => $console->doRun(new StringInput('charge'), new NullOutput()));
		$this->assertSame([DomainException::class, [1000]], [$problem::class, $this->receipts()]);
	}

	#[TestWith(['bus', 'pgsql'])]
	#[TestWith(['bus', 'mysql'])]
	#[TestWith(['prefixed', 'pgsql'])]
	#[TestWith(['prefixed', 'mysql'])]
	public function testAfterADeadlock(string $environment, string $driver): void
	{
		$this->start($environment, $driver);
		$this->recordOn(WorkerMessageFailedEvent::class);
		$rival = null;
		$callback = function () use (&$rival, $driver): void {
			$this->charge();
			$this->entities->flush();
			if ($rival === null) {
				$rival = $this->startRival($driver);
				$this->db->executeStatement('UPDATE wallets SET cents = 0 WHERE id = 2');
			}
		};
		$session = $this->session($driver);
		$problems = [];
		$this->app->service('event_dispatcher')->addListener(
			WorkerMessageFailedEvent::class,
			static function (WorkerMessageFailedEvent $event) use (&$problems): void {
				$problems[] = $event->getThrowable()->getPrevious()::class;
			},
		);
		$fates = $this->consume(fn () =>
			[$this->entities->find(Wallet::class, 2), $this->lock()->once('id', $callback)]);
		$this->assertSame(0, proc_close($rival));
		$this->assertSame([[DeadlockException::class], 'handled'], [$problems, $fates[1]]);
		$this->assertSame([[1000], 750, false], [$this->receipts(), $this->cents(), $this->db->isTransactionActive()]);
		$this->assertSame($session, $this->session($driver), 'a new session would lack its tenant');
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testADeadlockOfTheFlushKeepsTheSessionOnMysql(bool $isInTransaction): void
	{
		$this->start('web', 'mysql');
		$this->db->setNestTransactionsWithSavepoints(true);
		$session = $this->session('mysql');
		if ($isInTransaction) {
			$this->db->beginTransaction();
		}
		$this->failureOf(function () use (&$rival): void {
			$this->service()->run('id', function () use (&$rival): void {
				$this->charge();
				$this->entities->flush();
				$rival = $this->startRival('mysql');
				$this->entities->find(Wallet::class, 2)->cents = 0;
			});
		});
		$this->assertSame(0, proc_close($rival));
		$this->assertSame([$session, false], [$this->session('mysql'), $this->db->isTransactionActive()]);
		$this->app->service('doctrine')->resetManager();
		$this->assertSame([true, 750], [$this->service()->run('id', $this->charge(...)), $this->cents()]);
	}

	public function testAFailedCallbackKeepsTheSessionForTheNextMessage(): void
	{
		$this->start('bus', 'pgsql');
		$session = $this->session('pgsql');
		$fates = $this->consume($this->chargeAndFailOnce(fn ($callback) => $this->lock()->once('id', $callback)));
		$this->assertSame([['DomainException', 'handled'], $session], [$fates, $this->session('pgsql')]);
	}

	/** The next message could otherwise make a payment, and only fail at its first query. */
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheNextMessageDoesNotInheritASessionThatHasEndedUnnoticed(string $driver): void
	{
		$this->start('bus', $driver);
		$attempts = 0;
		$work = function () use ($driver, &$attempts): void {
			$this->charge();
			if ($attempts++ === 0) {
				$id = $this->session($driver);
				$this->other->exec($driver === 'pgsql' ? "SELECT pg_terminate_backend($id, 30000)" : "KILL $id");
				throw new UnrecoverableMessageHandlingException();
			}
		};
		$handler = fn () => $this->app->service(Fenced::class)->run('wallet:1', $work);
		// A transport on the same connection would notice the loss itself.
		$this->send('broker', $handler);
		$fates = $this->consume($handler, isFenced: false, transport: 'broker');
		$this->assertSame([['UnrecoverableMessageHandlingException', 'handled'], 750], [$fates, $this->cents()]);
	}

	#[Group('second-level-cache')]
	#[TestWith(['default'])]
	#[TestWith(['second'])]
	public function testNoCacheKeepsWhatWasRolledBack(string $name): void
	{
		$this->start('web');
		$pool = $this->app->service('doctrine_pool');
		$pool->get('unrelated', static fn () => 'kept');
		$manager = $this->app->service('doctrine')->getManager($name);
		$query = static fn (string $dql) => $manager->createQuery(sprintf($dql, Wallet::class));
		$read = function () use ($manager, $query): array {
			$manager->clear();
			return [
				$manager->find(Wallet::class, 1)->cents,
				count($manager->find(Wallet::class, 1)->receipts->toArray()),
				count($query('SELECT w FROM %s w WHERE w.cents = 1000')->setCacheable(true)->getResult()),
				$query('SELECT w.cents FROM %s w WHERE w.id = 1')->enableResultCache()->getSingleScalarResult(),
				$this->db->executeQuery('SELECT MIN(cents) FROM wallets', qcp: new QueryCacheProfile())->fetchOne(),
			];
		};
		$problem = $this->failureOf(fn () => $this->service()->run('id', function () use ($manager, $read): void {
			$manager->persist(new Receipt(1, $wallet = $manager->find(Wallet::class, 1)));
			$wallet->cents -= 250;
			$manager->flush();
			throw new DomainException(json_encode($read()));
		}));
		$this->assertSame(['[750,1,1,750,750]', [1000, 0, 2, 1000, 1000]], [$problem->getMessage(), $read()]);

		// The caches work again.
		$this->other->exec('UPDATE wallets SET cents = 0');
		$this->assertSame([[1000, 0, 2, 1000, 1000], 'kept'], [$read(), $pool->getItem('unrelated')->get()]);
		$this->assertSame($pool, $manager->getConfiguration()->getResultCache());
	}

	public function testTheBusRollsBackAfterOnceHasReturned(): void
	{
		$this->start('prefixed');
		$attempts = 0;
		$fates = $this->consume(function () use (&$attempts): void {
			$this->lock()->once('id', $this->charge(...));
			if ($attempts++ === 0) {
				throw new DomainException();
			}
		});
		$this->assertSame([['DomainException', 'handled'], 750], [$fates, $this->cents()]);
	}

	#[TestWith(['rollBack', 1])]
	#[TestWith(['rollBack', 2])]
	#[TestWith(['close', 1])]
	public function testTheCallerUndoesItsTransaction(string $method, int $levels): void
	{
		$this->start('web');
		$this->db->setNestTransactionsWithSavepoints(true);
		array_map(fn () => $this->db->beginTransaction(), range(1, $levels));
		$this->service()->run('id', $this->charge(...));
		$this->db->$method();
		$this->entities->clear();
		$this->assertSame(1000, $this->entities->find(Wallet::class, 1)->cents);
	}

	#[Group('second-level-cache')]
	public function testTheCacheStaysIfNoWriteIsRolledBack(): void
	{
		$this->start('web');
		$this->db->transactional(fn () => $this->service()->run('a', $this->charge(...)));
		$this->entities->clear();
		$this->db->beginTransaction();
		$this->db->rollBack();
		$this->failureOf(fn () => $this->service()->run('b', fn () => [$this->charge(), throw new DomainException()]));
		$this->assertTrue($this->entities->getCache()->containsEntity(Wallet::class, 1));
	}

	/** @param Closure(Closure): bool $once */
	private function chargeAndFailOnce(Closure $once): Closure
	{
		$attempts = 0;
		return function () use ($once, &$attempts): bool {
			$this->entities->find(Wallet::class, 1);
			return $once(function () use (&$attempts): void {
				$this->charge();
				$this->entities->flush();
				if ($attempts++ === 0) {
					throw new DomainException();
				}
			});
		};
	}

	/** The listener writes a receipt whose id is the balance that it finds. */
	private function recordOn(string $event): void
	{
		$this->app->service('event_dispatcher')->addListener($event, function (): void {
			$this->entities->persist(new Receipt($this->entities->find(Wallet::class, 1)->cents));
			$this->entities->flush();
		}, 1);
	}

	private function session(string $driver): int
	{
		return $this->db->fetchOne($driver === 'pgsql' ? 'SELECT pg_backend_pid()' : 'SELECT CONNECTION_ID()');
	}

	private function receipts(): array
	{
		return $this->column('SELECT id FROM receipts');
	}

	/** @return resource a process that holds wallet 2 and waits for wallet 1, and that the database will let win */
	private function startRival(string $driver)
	{
		$script = <<<'PHP'
			$db = new PDO($argv[1]);
			$db->beginTransaction();
			$db->exec($argv[2]);
			$db->exec('UPDATE wallets SET cents = 1 WHERE id = 2');
			$db->exec('UPDATE wallets SET cents = 1 WHERE id = 1');
			$db->rollBack();
			PHP;
		$dsn = preg_replace('/dbname=\w+/', 'dbname=webhook', Databases::dsn($driver));
		[$advantage, $waiting] = $driver === 'pgsql'
			? ["SET deadlock_timeout = '10min'", 'SELECT 1 FROM pg_locks WHERE NOT granted']
			: [
				'INSERT INTO receipts (id) VALUES (' . implode('), (', range(1, 50)) . ')',
				"SELECT 1 FROM information_schema.processlist WHERE info = 'UPDATE wallets SET cents = 1 WHERE id = 1'",
			];
		$rival = proc_open([...Php::command(), '-r', $script, $dsn, $advantage], [], $pipes);
		Eventually::true('the rival waits', fn () => $this->column($waiting) !== []);
		return $rival;
	}
}
