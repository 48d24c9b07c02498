<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use Closure;
use Fiber;
use PDO;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Console\Diagnosis;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Tests\Support\Php;

/** What both frameworks rely on, and their own tests cannot arrange. */
final class FencedConnectionTest extends TestCase
{
	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	private Server $server;

	private PDO $pdo;

	private FencedConnection $fenced;

	/** @var list<Scope> */
	private array $scopes = [];

	protected function tearDown(): void
	{
		array_map(static fn (Scope $scope) => $scope->close(), $this->scopes);
		unset($this->pdo, $this->fenced);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheServerEndsAHolderThatPausesInsideAWrite(string $driver): void
	{
		$this->begin($driver, 5);
		try {
			// The other session waits for the row, and would give up after 20 s.
			$this->execute(self::WRITE, then: fn () => $this->server->connect()->exec('UPDATE writes SET value = 7'));
			$this->fail('the paused write has committed');
		} catch (\PDOException $problem) {
			$this->assertMatchesRegularExpression('/idle-in-transaction|gone away|inactivity/', $problem->getMessage());
		}
		$this->assertSame(7, $this->value());
	}

	/** MySQL skips the comments, because only MariaDB has these settings. */
	#[TestWith([], 'mysql')]
	public function testItDoesSoDespiteMariaDbsLimitsWhichOtherTransactionsKeep(): void
	{
		$this->begin('mysql', 5);
		$this->pdo->exec('SET wait_timeout = 100 /*M! , idle_transaction_timeout = 120,
			idle_readonly_transaction_timeout = 130, idle_write_transaction_timeout = 140 */');
		$names = "'wait_timeout', 'idle_readonly_transaction_timeout', 'idle_write_transaction_timeout'";
		$limits = fn (): array => $this->pdo->query("SHOW VARIABLES WHERE Variable_name IN ($names)")
			->fetchAll(\PDO::FETCH_KEY_PAIR);
		$before = $limits();
		$this->execute(self::WRITE, then: fn () => $this->assertSame(['5'], array_values(array_unique($limits()))));
		$this->assertSame($before, $limits());
		try {
			$this->execute(self::WRITE, then: fn () => $this->server->connect()->exec('UPDATE writes SET value = 7'));
			$this->fail('the paused write has committed');
		} catch (\PDOException $problem) {
			$this->assertMatchesRegularExpression('/gone away|inactivity/', $problem->getMessage());
		}
		$this->assertSame(7, $this->value());
	}

	/** Otherwise a claim could come between the check and the commit. */
	#[TestWith(['pgsql', "SET lock_timeout = '50ms'"])]
	#[TestWith(['mysql', 'SET innodb_lock_wait_timeout = 1'])]
	public function testTheCheckWaitsForAClaimInProgress(string $driver, string $impatience): void
	{
		$this->begin($driver, 5);
		$this->execute($impatience);
		($successor = $this->server->connect())->beginTransaction();
		(new FenceGuard($successor))->check('a', 6);
		try {
			$this->execute(self::WRITE);
			$this->fail('the write has committed');
		} catch (\PDOException $problem) {
			$this->assertMatchesRegularExpression('/lock (wait )?timeout/i', $problem->getMessage());
		}
		$successor->commit();
		$this->assertRefused();
	}

	/** Laravel's job timeout records the failure from such a handler. */
	#[DataProviderExternal(Server::class, 'all')]
	public function testASignalHandlerRunsAfterTheWriteHasCommitted(string $driver): void
	{
		$this->begin($driver, 5);
		$wasAsync = pcntl_async_signals(true);
		pcntl_signal(SIGUSR1, function () use (&$seen): void {
			$seen = $this->value();
		});
		try {
			$this->execute(self::WRITE, then: static fn () => posix_kill(getmypid(), SIGUSR1));
		} finally {
			pcntl_signal(SIGUSR1, SIG_DFL);
			pcntl_async_signals($wasAsync);
		}
		$this->assertSame(1, $seen);
	}

	/** PHP-FPM usually has no pcntl, and a host may disable only some of its functions. */
	#[TestWith(['pcntl_async_signals,pcntl_signal_dispatch,pcntl_sigprocmask'])]
	#[TestWith(['pcntl_async_signals'])]
	#[TestWith(['pcntl_signal_dispatch'])]
	public function testAJobWritesAndOnceRefusesAnEarlyCommitWithout(string $functions): void
	{
		$this->server = Server::fresh('sqlite');
		$code = <<<'PHP'
			[, $autoload, $dsn, $write] = $argv;
			require $autoload;
			function_exists('pcntl_async_signals') && pcntl_async_signals(true);
			$job = new RedisLock\Pdo\Tests\Support\Job(new PDO($dsn), 5);
			$job->run($write, 'BEGIN');
			$row = new RedisLock\Pdo\Table\IdRow('id', 5);
			$callback = fn () => $job->run($write, 'COMMIT');
			try {
				$job->underFence(fn () => $job->fenced->onceFor($row, $callback, fn () => 1));
			} catch (RedisLock\Pdo\NotInTransactionException) {
				echo 'refused';
			}
			PHP;
		$arguments = [__DIR__ . '/../../vendor/autoload.php', $this->server->dsn, self::WRITE];
		$command = [...Php::command(), '-d', "disable_functions=$functions", '-r', $code, ...$arguments];
		exec(implode(' ', array_map(escapeshellarg(...), $command)) . ' 2>&1', $output, $status);
		$this->assertSame([['refused'], 0, 1], [$output, $status, $this->value()]);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAFenceBelowTheFloorIsRefusedAndLeavesNoRow(string $driver): void
	{
		$this->begin($driver, (time() - 90 * 86400) * 1_000_000);
		(new FenceGuard($this->pdo))->claim('other', time() * 1_000_000);
		(new CleanUp($this->pdo))->run();
		$this->assertRefused();
		$this->assertEquals(2, $this->pdo->query('SELECT COUNT(*) FROM redislock_fences')->fetchColumn());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAClaimThatTheTableHasLostIsRefused(string $driver): void
	{
		$this->begin($driver, 5);
		$this->execute('DELETE FROM writes WHERE id = 2');
		$this->server->connect()->exec('DELETE FROM redislock_fences');
		$this->assertStringContainsString('recorded is missing', $this->assertRefused());
	}

	public function testAFenceThatIsSlightlyAheadIsTakenForAnotherWorker(): void
	{
		$refusal = new StaleFenceException('a', 1, (time() + 30) * 1_000_000);
		$this->assertStringContainsString('Another worker has probably taken over', $refusal->getMessage());
		$this->assertMatchesRegularExpression('/another key prefix.*fence_by_prefix/', $refusal->getMessage());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAFenceInTheFutureIsExplained(string $driver): void
	{
		$this->begin($driver, time() * 1_000_000);
		(new FenceGuard($this->pdo))->claim('a', $future = (time() + 86400) * 1_000_000);
		$this->assertStringContainsString("redislock raise-fence NAME $future", $this->assertRefused());
		$this->assertSame(['warning fence-table-ahead'], $this->findings());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testTheDiagnosisLeadsToEveryLockInTheFutureAndToNoId(string $driver): void
	{
		$this->begin($driver, 5);
		$names = array_map(fn (int $id) => "order:$id", range(1, 12));
		foreach ($names as $name) {
			(new FenceGuard($this->pdo))->once($name, (time() + 86400) * 1_000_000, $name, fn () => null);
		}
		$findings = (new Diagnosis(true, ''))->examine('main', fn () => [$this->pdo, 'redislock_fences']);
		$this->assertCount(10, preg_grep('/"order:/', array_column($findings, 'what')));
		$this->assertStringContainsString('more locks', $findings[10]->what);
		$this->assertCount(11, $findings);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testTheDiagnosisDoesNotCallTheFloorALock(string $driver): void
	{
		$this->begin($driver, 5);
		$floor = (time() + 86400) * 1_000_000;
		$this->pdo->exec("UPDATE redislock_fences SET fence = $floor WHERE LENGTH(resource) = 0");
		$findings = (new Diagnosis(true, ''))->examine('main', fn () => [$this->pdo, 'redislock_fences']);
		$this->assertCount(1, $findings);
		$this->assertStringStartsWith('the clean-up of redislock_fences has run while a clock', $findings[0]->what);
		$this->assertStringEndsWith("raise-fence NAME $floor", $findings[0]->remedy);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testTheDiagnosisOfATable(string $driver): void
	{
		$this->begin($driver, 5);
		$this->assertSame([], $this->findings());
		$this->pdo->exec('DROP TABLE redislock_fences');
		$this->assertSame(['problem fence-table-missing'], $this->findings());
		$this->assertSame(['hint fence-table-missing'], $this->findings(isRequired: false));
		[$hint] = (new Diagnosis(false, ''))->examine('main', fn () => [$this->pdo, 'redislock_fences']);
		$this->assertStringEndsWith('You only need it for fenced writes and once()', $hint->what);
		$this->pdo->exec('CREATE TABLE redislock_fences (resource VARCHAR(99), fence BIGINT, checks BIGINT)');
		$this->assertSame(['problem fence-table-unusable'], $this->findings());
	}

	/** Such a table cannot keep a successor out until the commit, or cannot tell two fencing tokens apart. */
	#[TestWith(['ENGINE = MEMORY'], 'mysql, no transactions')]
	#[TestWith(['MODIFY fence INT NOT NULL'], 'mysql, a narrow column')]
	public function testTheDiagnosisOfATableThatCannotProtect(string $change): void
	{
		$this->begin('mysql', 5);
		$this->pdo->exec("SET sql_mode = ''");
		$this->pdo->exec("ALTER TABLE redislock_fences $change");
		$this->assertSame(['problem fence-table-unusable'], $this->findings());
		$names = $this->pdo->query('SELECT resource FROM redislock_fences')->fetchAll(PDO::FETCH_COLUMN);
		$this->assertSame([''], $names);
	}

	#[TestWith(['query_canceled', 'hint fence-table-timeout', 'raise that limit only for doctor'])]
	#[TestWith(['data_corrupted', 'problem fence-table-unusable', 'docs/operations/database.md'])]
	public function testTheDiagnosisOfATableThatCannotBeReadToItsEnd(
		string $error,
		string $finding,
		string $remedy,
	): void {
		$this->begin('pgsql', 5);
		$this->pdo->exec(<<<SQL
			CREATE FUNCTION pg_temp.fail() RETURNS bool LANGUAGE plpgsql AS 'BEGIN RAISE $error; END';
			INSERT INTO redislock_fences VALUES ('last', 9000000000000000, 1);
			CREATE TEMP VIEW redislock_fences AS
			SELECT * FROM redislock_fences WHERE resource <> 'last' OR pg_temp.fail()
			SQL);
		$findings = $this->findings();
		$details = (new Diagnosis(true, 'create it'))->examine('main', fn () => [$this->pdo, 'redislock_fences']);
		$this->pdo->exec('DROP VIEW redislock_fences');
		$this->assertSame([$finding], $findings);
		$this->assertStringContainsString($remedy, $details[0]->remedy);
	}

	#[TestWith(['pgsql', 'writer'])]
	#[TestWith(['mysql', 'writer@localhost'])]
	public function testTheDiagnosisOfAUserWhoCannotCleanUp(string $driver, string $user): void
	{
		$this->begin($driver, 5);
		$owner = $this->pdo;
		$owner->exec("CREATE USER $user; GRANT SELECT, INSERT, UPDATE ON redislock_fences TO $user");
		try {
			$login = 'user=writer;options=-clock_timeout=20s';
			$this->pdo = new PDO(preg_replace('/user=\w+/', $login, $this->server->dsn));
			$this->assertSame(['hint fence-table-no-delete'], $this->findings());
			$this->assertFalse($this->pdo->inTransaction());
			$owner->exec("GRANT DELETE ON redislock_fences TO $user");
			$this->assertSame([], $this->findings());
		} finally {
			$owner->exec("REVOKE ALL ON redislock_fences FROM $user; DROP USER $user");
		}
	}

	#[TestWith(['SET search_path TO tenant'])]
	#[TestWith(["SELECT set_config('search_path', 'tenant', false)"])]
	public function testWritesAreCheckedInTheSchemaInWhichTheyWereMade(string $switch): void
	{
		$this->begin('pgsql', 5);
		$this->pdo->exec('DROP SCHEMA IF EXISTS tenant CASCADE; CREATE SCHEMA tenant');
		Schema::create($this->pdo, 'tenant.redislock_fences');
		array_map($this->execute(...), ['BEGIN', self::WRITE, $switch, 'COMMIT', 'SET search_path TO public']);
		$this->assertSame(1, $this->value());

		array_map($this->execute(...), ['BEGIN', self::WRITE]);
		(new FenceGuard($this->server->connect()))->claim('a', 6);
		$this->expectException(StaleFenceException::class);
		try {
			array_map($this->execute(...), [$switch, 'SELECT 1', 'COMMIT']);
		} finally {
			$this->pdo->exec('ROLLBACK; DROP SCHEMA tenant CASCADE');
		}
	}

	public function testAJobInAFiberFencesOnlyThatFiber(): void
	{
		$job = new Fiber(function (): void {
			$this->begin('sqlite', 5);
			(new FenceGuard($this->pdo))->claim('a', 6);
			Fiber::suspend();
			$this->assertRefused();
		});
		$job->start();
		$this->execute('UPDATE writes SET value = 1 WHERE id = 2');
		$job->resume();
		$this->assertEquals(1, $this->pdo->query('SELECT SUM(value) FROM writes')->fetchColumn());
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testASecondConnectionDoesNotWaitForTheCallersTransaction(string $driver): void
	{
		$this->begin($driver, 5);
		$this->pdo->beginTransaction();
		$this->execute(self::WRITE);
		$second = $this->server->connect();
		$this->expectException(CannotFenceException::class);
		self::fence($second)->statement('SELECT 1', static fn () => $second->query('SELECT 1'));
	}

	private function begin(string $driver, int $fence): void
	{
		$this->server = Server::fresh($driver);
		$this->fenced = self::fence($this->pdo = $this->server->connect());
		$this->scopes[] = Scope::open([new Claim('a', $fence)], ['main']);
	}

	private static function fence(PDO $pdo): FencedConnection
	{
		return new FencedConnection(new FenceTable($pdo, 'redislock_fences', 'create it'), 'main', fn () => false);
	}

	private function execute(string $sql, ?Closure $then = null): void
	{
		$this->fenced->statement($sql, fn () => [$this->pdo->exec($sql), $then?->__invoke()]);
	}

	private function assertRefused(): string
	{
		try {
			$this->execute(self::WRITE);
			$this->fail('it was not refused');
		} catch (StaleFenceException $stale) {
			$this->assertSame(0, $this->value());
			return $stale->getMessage();
		}
	}

	private function value(): int
	{
		return (int) $this->server->connect()->query('SELECT value FROM writes WHERE id = 1')->fetchColumn();
	}

	private function findings(bool $isRequired = true): array
	{
		$connect = fn () => [$this->pdo, 'redislock_fences'];
		$findings = (new Diagnosis($isRequired, 'create it'))->examine('main', $connect);
		return array_map(static fn (Finding $finding) => "$finding->severity $finding->id", $findings);
	}
}
