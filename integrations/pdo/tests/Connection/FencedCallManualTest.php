<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Connection;

use Exception;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\Tests\Manual\Account;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Pdo\Tests\Support\Locks;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Tests\Support\Php;
use ReflectionFunction;

/** The manual's code that needs a library or a database server. Db uses its descriptions of database layers. */
final class FencedCallManualTest extends FencedCallTestCase
{
	#[DataProviderExternal(Server::class, 'all')]
	public function testTheOrmExampleDoesNotUseAnEntityFromBeforeTheLock(string $driver): void
	{
		$this->open($driver);
		$entityManager = Db::entityManager($this->server->dsn);
		$fenced = Fenced::on($entityManager, $this->redis->client());
		$id = 1;
		$cents = 5;
		$this->assertSame(0, $entityManager->find(Account::class, $id)->cents);
		$this->add(100);
		require __DIR__ . '/../Manual/orm.php';
		$this->assertSame(105, $this->stored());
	}

	public function testTheOrmWorkerKeepsItsJobDespiteClear(): void
	{
		$this->open('sqlite');
		$this->pdo->exec("CREATE TABLE job (id INT, accountId INT, status TEXT); INSERT INTO job VALUES (5, 1, 'new')");
		$status = fn () => $this->pdo->query('SELECT status FROM job')->fetchColumn();
		$entityManager = Db::entityManager($this->server->dsn);
		$fenced = Fenced::on($entityManager, $this->redis->client());
		$jobId = 5;
		$work = fn () => [$entityManager->clear(), $this->assertSame('running', $status())];
		require __DIR__ . '/../Manual/orm_job.php';
		$this->assertSame('done', $status());
	}

	public function testTheEloquentExampleSavesItsModel(): void
	{
		$this->open('sqlite');
		$capsule = Db::capsule($this->server->dsn);
		$capsule->bootEloquent();
		$fenced = Fenced::on($capsule->getConnection(), $this->redis->client());
		$id = 1;
		$cents = 5;
		$this->pdo->exec('CREATE TABLE account (id INT, cents INT); INSERT INTO account VALUES (1, 100)');
		require __DIR__ . '/../Manual/eloquent.php';
		$this->assertSame(105, $this->pdo->query('SELECT cents FROM account')->fetchColumn());
	}

	#[TestWith(['pdo'])]
	#[TestWith(['doctrine'], 'Orm')]
	#[TestWith(['eloquent'])]
	public function testATestInATransactionSeesALostLockAndLeavesNothing(string $kind): void
	{
		Locks::load();
		Locks::fake();
		$this->server = Server::fresh('sqlite');
		$db = $this->server->connect();
		$db->exec('CREATE TABLE account (id INT, cents INT); INSERT INTO account VALUES (1, 0)');
		$entityManager = Db::entityManager($this->server->dsn);
		$capsule = Db::capsule($this->server->dsn);
		require __DIR__ . "/../Manual/test_$kind.php";
		$credit();
		$entityManager->flush();
		require __DIR__ . '/../Manual/test_lost_lock.php';
		$this->assertSame(100, $balance());
		$db->rollBack();
		$this->assertSame(0, $balance());
	}

	#[TestWith(['mysql'])]
	public function testTheShutdownFunctionRecordsAFatalError(string $driver): void
	{
		$this->open($driver);
		$command = [...Php::command(), __DIR__ . '/../Manual/shutdown.php', $this->server->dsn, $this->redis->dsn()];
		exec(implode(' ', array_map(escapeshellarg(...), $command)) . ' 2>&1', $output, $status);
		$this->assertSame([255, 7], [$status, $this->stored()], implode("\n", $output));
	}

	public function testCodeIgniterStaysInOrderOnMysql(): void
	{
		$this->open('mysql');
		$db = Db::open('codeigniter', $this->server->dsn);
		$layer = (new ReflectionFunction($db->exec))->getClosureThis();
		$fenced = Fenced::on($db->connection, $this->redis->client());
		foreach ([$layer->transBegin(...), fn () => $layer->transRollback()] as $misuse) {
			$run = fn () => $fenced->run('a', fn () => [$db->add(), $misuse()]);
			$this->assertThrows(Exception::class, 'transaction', $run);
			$this->assertSame(0, $layer->transDepth);
		}
		$fenced->run('a', $db->add(...));
		$this->assertSame(1, $this->stored());
	}
}
