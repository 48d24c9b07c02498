<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Connection;

use Closure;
use Doctrine\DBAL\Exception\ConnectionLost;
use Doctrine\DBAL\Exception\DeadlockException;
use Doctrine\ORM\EntityManagerInterface;
use Exception;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Pdo\Tests\Manual\Account;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Peer;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Tests\Support\Php;

/** With an entity manager, no call succeeds without its work, and an ID is stored exactly if its work is. */
final class FencedCallOrmFaultTest extends FencedCallTestCase
{
	/** @var list<array{resource, array<int, resource>}> each a process and its pipes */
	private array $workers = [];

	protected function tearDown(): void
	{
		foreach ($this->workers as [$process]) {
			proc_terminate($process, SIGKILL);
			proc_close($process);
		}
		$this->workers = [];
		parent::tearDown();
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testARace(string $driver): void
	{
		$this->open($driver);
		$workers = [$this->start(1, 10), $this->start(1, 10), $this->start(6, 15)];
		$outcomes = array_count_values(array_merge(...array_map($this->outcomes(...), $workers)));
		$this->assertEquals(['stored' => 15, 'skipped' => 15], $outcomes);
		$this->assertPayments(15);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAPause(string $driver): void
	{
		$this->open($driver);
		$paused = $this->start(1, 1, pauses: true);
		$client = new Client($this->redis->dsn());
		$client->forceRelease('a');
		$broken = $client->inspect('a')['fence'];
		$rival = $this->start(2, 2);
		// On PostgreSQL the rival overtakes. Elsewhere it gets the lock, and then waits for the open transaction.
		$ofRival = $driver === 'pgsql' ? $this->outcomes($rival) : null;
		for ($end = time() + 20; $client->inspect('a')['fence'] === $broken && time() < $end;) {
			usleep(2000);
		}
		fwrite($paused[1][0], "\n");
		$outcomes = $this->outcomes($paused);
		$this->assertSame($driver === 'pgsql' ? ['stale', 'stored'] : ['stored'], $outcomes);
		$this->assertSame(['stored'], $ofRival ?? $this->outcomes($rival));
		$this->assertPayments(2);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAKill(string $driver): void
	{
		$this->open($driver);
		proc_terminate($this->start(1, 1, pauses: true)[0], SIGKILL);
		$this->assertPayments(0);
		(new Client($this->redis->dsn()))->forceRelease('a');
		$this->assertSame(['stored'], $this->outcomes($this->start(1, 1)));
		$this->assertPayments(1);
	}

	#[TestWith(['dbal', 'pgsql'], 'dbal on pgsql')]
	#[TestWith(['dbal', 'mysql'], 'dbal on mysql')]
	#[TestWith(['dbal-mysqli', 'mysql'], 'dbal-mysqli on mysql')]
	public function testADeadlock(string $kind, string $driver): void
	{
		$this->open($driver);
		$peer = new Peer($this->server);
		foreach (['in the flush of once()', 'in the flush of run()', 'caught'] as $case) {
			$manager = Db::entityManager($this->server->dsn, $kind);
			$db = $manager->getConnection();
			$session = $db->fetchOne($ask = $driver === 'pgsql' ? 'SELECT pg_backend_pid()' : 'SELECT CONNECTION_ID()');
			$peer->ask('exec', 'BEGIN');
			// PostgreSQL aborts the transaction that looks for a deadlock first, and MySQL the smaller one.
			if ($driver === 'pgsql') {
				$db->executeStatement("SET deadlock_timeout = '10ms'");
				$peer->ask('exec', "SET deadlock_timeout = '20s'");
			}
			$peer->ask('exec', 'INSERT INTO writes VALUES (' . implode(', 0), (', range(10, 99)) . ', 0)');
			$peer->ask('exec', 'UPDATE writes SET value = 7 WHERE id = 1');
			$meets = function () use ($db, $peer, $case): void {
				$db->executeStatement('UPDATE writes SET value = 7 WHERE id = 2');
				$peer->send('exec', 'UPDATE writes SET value = 7 WHERE id = 2');
				$peer->waitUntilBlocked();
				if ($case === 'caught') {
					$update = fn () => $db->executeStatement('UPDATE writes SET value = 7 WHERE id = 1');
					$this->assertThrows(DeadlockException::class, '', $update);
					$peer->hear();
					$peer->ask('exec', 'ROLLBACK');
				}
			};
			$call = $case === 'in the flush of run()'
				? fn () => Fenced::on($manager, $this->redis->client())->run('a', $this->credit($manager, $meets))
				: fn () => $this->pay($manager, $meets);
			$this->assertThrows($case === 'caught' ? Exception::class : DeadlockException::class, '', $call);
			if ($case !== 'caught') {
				$peer->hear();
				$peer->ask('exec', 'ROLLBACK');
			}
			$this->assertSame([false, $session], [$manager->isOpen(), $db->fetchOne($ask)], $case);
			$this->assertPayments(0);
		}
		$this->assertTrue($this->pay(Db::entityManager($this->server->dsn, $kind), time(...)));
		$this->assertPayments(1);
	}

	#[TestWith(['dbal', 'pgsql'], 'dbal on pgsql')]
	#[TestWith(['dbal', 'mysql'], 'dbal on mysql')]
	#[TestWith(['dbal-mysqli', 'mysql'], 'dbal-mysqli on mysql')]
	public function testALostConnection(string $kind, string $driver): void
	{
		$this->open($driver);
		foreach (['idle', 'in the callback', 'preFlush', 'postFlush'] as $moment) {
			$manager = Db::entityManager($this->server->dsn, $kind);
			$statement = $manager->getConnection()->fetchOne($driver === 'pgsql'
				? "SELECT 'SELECT pg_terminate_backend(' || pg_backend_pid() || ', 20000)'"
				: "SELECT CONCAT('KILL ', CONNECTION_ID())");
			$kill = fn () => $this->pdo->exec($statement);
			$manager->getEventManager()->addEventListener($moment, new class ($kill) {
				public function __construct(private readonly Closure $kill)
				{
				}

				public function __call(string $event, array $arguments): void
				{
					($this->kill)();
				}
			});
			if ($moment === 'idle') {
				$kill();
			}
			$pay = fn () => $this->pay($manager, $moment === 'in the callback' ? $kill : time(...));
			$this->assertThrows(ConnectionLost::class, '', $pay);
			$this->assertSame($moment === 'idle', $manager->isOpen(), $moment);
			$this->assertPayments(0);
		}
		$this->assertTrue($this->pay(Db::entityManager($this->server->dsn, $kind), time(...)));
		$this->assertPayments(1);
	}

	private function pay(EntityManagerInterface $manager, Closure $then): bool
	{
		$fenced = Fenced::on($manager, $this->redis->client());
		return $fenced->run('a', fn () => $fenced->once(['payment', 1], $this->credit($manager, $then)));
	}

	private function credit(EntityManagerInterface $manager, Closure $then): Closure
	{
		return static fn () => [$manager->find(Account::class, 1)->cents++, $then()];
	}

	private function assertPayments(int $count): void
	{
		$raw = new RawConnection($this->pdo, 'redislock_fences', '');
		$isStored = static fn (int $payment): bool => (new IdRow(['payment', $payment], null))->read($raw) !== null;
		$this->assertSame([$count, $count], [$this->stored(), count(array_filter(range(1, 15), $isStored))]);
	}

	/** @return array{resource, array<int, resource>} */
	private function start(int $first, int $last, bool $pauses = false): array
	{
		$arguments = [$this->server->dsn, $this->redis->dsn(), "$first", "$last", ...($pauses ? ['pauses'] : [])];
		$command = [...Php::command(), __DIR__ . '/../Support/orm_worker.php', ...$arguments];
		$process = proc_open($command, [['pipe', 'r'], ['pipe', 'w'], ['redirect', 1]], $pipes);
		$this->workers[] = [$process, $pipes];
		if ($pauses) {
			$this->assertSame("paused\n", fgets($pipes[1]));
		}
		return [$process, $pipes];
	}

	/** @return list<string> the worker's lines, once it has ended */
	private function outcomes(array $worker): array
	{
		return explode("\n", trim(stream_get_contents($worker[1][1])));
	}
}
