<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\AcrossLayers;

use PDO;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\ListJob;
use RedisLock\Pdo\Tests\Support\Pgpool;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Tests\Support\Databases;

/** Behind a proxy that sends reads to a replica. In each test, that lacks the last write of the previous holder. */
final class ReplicaReadsTest extends TestCase
{
	use Failures;

	private const READ = 'SELECT value FROM writes WHERE id = 1';

	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	private static Pgpool $pool;

	private PDO $primary;

	public static function setUpBeforeClass(): void
	{
		self::$pool = new Pgpool();
		self::$pool->run();
	}

	public static function tearDownAfterClass(): void
	{
		self::$pool->stop();
	}

	protected function setUp(): void
	{
		$this->primary = Server::fresh('pgsql')->connect();
		// The replica has the previous holder's claim, so only the fence in that row shows that it is behind.
		(new FenceGuard($this->primary))->claim('a', 4);
		self::$pool->pause($this->primary);
		$this->primary->exec(self::WRITE);
	}

	protected function tearDown(): void
	{
		unset($this->primary);
		gc_collect_cycles();
	}

	#[TestWith(['run'])]
	#[TestWith(['transaction'])]
	public function testAJobReadsWhatThePreviousHolderWrote(string $how): void
	{
		$pdo = self::$pool->connectWhileBehind();
		$this->assertSame(0, $pdo->query(self::READ)->fetchColumn());
		$this->assertSame(1, (new Job($pdo, 5))->$how(self::READ));
	}

	/** The replica has one of these claims already, as it would after the claim of the job's other connection. */
	public function testSoDoesAJobWithAListWhoseChecksGoToThePrimary(): void
	{
		$job = new ListJob($pdo = self::$pool->connectWhileBehind());
		$claims = ListJob::claims(['a', 'b', 'c'], 4);
		$read = fn () => $this->assertSame(1, $pdo->query(self::READ)->fetchColumn());
		$job->run($claims, [ListJob::READ, $read, self::WRITE, 'DROP TABLE IF EXISTS absent']);
		self::$pool->pause($this->primary);
		(new FenceGuard($this->primary))->claim('b', 9);
		foreach ([self::WRITE, 'DROP TABLE IF EXISTS absent'] as $sql) {
			$this->assertFails(StaleFenceException::class, '"b"', fn () => $job->run($claims, [$sql]));
		}
		$this->assertSame(2, $this->primary->query(self::READ)->fetchColumn());
	}

	/** A wait inside the transaction would make its snapshot, and never see the claim. */
	public function testSoDoesAJobThatBeginsWithARepeatableRead(): void
	{
		$pdo = self::$pool->connectWhileBehind();
		$pdo->exec("SET default_transaction_isolation = 'repeatable read'");
		$this->assertSame(1, (new Job($pdo, 5))->transaction(self::READ));
	}

	#[TestWith(['a'])]
	#[TestWith(['a lock without a row'])]
	public function testSoDoesAHolderAfterTheGuardsClaim(string $name): void
	{
		(new FenceGuard($pdo = self::$pool->connectWhileBehind()))->claim($name, 5);
		$this->assertSame(1, $pdo->query(self::READ)->fetchColumn());
	}

	public function testNoTransactionStaysOpenOnTheReplica(): void
	{
		$job = new Job(self::$pool->connectWhileBehind(), 5);
		$open = "SELECT COUNT(*) FROM pg_stat_activity WHERE state LIKE 'idle in transaction%'";
		$steps = [
			fn () => $job->transaction(self::WRITE),
			fn () => $job->transaction(self::READ, self::WRITE),
			fn () => $job->run(self::WRITE),
			fn () => $job->run('BEGIN', self::WRITE, 'COMMIT'),
			fn () => (new FenceGuard($job->pdo))->once('a', 5, 'id', fn () => $job->pdo->exec(self::WRITE)),
		];
		foreach ($steps as $number => $step) {
			$step();
			$this->assertSame(0, self::$pool->standby->query($open)->fetchColumn(), "step $number");
		}
		$this->assertSame(6, $this->primary->query(self::READ)->fetchColumn());
	}

	public function testAJobIsRefusedAsStaleBeforeTheReplicaKnowsItsSuccessor(): void
	{
		$job = new Job(self::$pool->connectWhileBehind(), 5);
		$job->run(self::READ);
		self::$pool->pause($this->primary);
		(new FenceGuard($this->primary))->claim('a', 6);
		$this->assertFails(StaleFenceException::class, 'token 6,', fn () => $job->run('TRUNCATE writes'));
		$this->assertFails(StaleFenceException::class, 'token 6,', fn () => $job->run(self::WRITE));
		$this->assertFails(StaleFenceException::class, 'token 6,', fn () => $job->transaction(self::WRITE));
		$this->assertSame(1, $this->primary->query(self::READ)->fetchColumn());
	}

	/** After a rollback to a savepoint, unless that is prepared, Pgpool-II forgets that the transaction has written. */
	public function testOnceFindsItsIdAndItsMarkAfterARollbackToASavepoint(): void
	{
		$job = new Job(self::$pool->connectWhileBehind(), 5);
		$job->pdo->setAttribute(PDO::ATTR_EMULATE_PREPARES, true);
		[$row, $raw] = [new IdRow('id', 5, null), $job->fenced->raw];
		$job->run('BEGIN');
		$callback = fn () => $job->run('SAVEPOINT s', self::WRITE, 'ROLLBACK TO s', self::WRITE);
		$this->assertTrue($job->underFence(fn () => $job->fenced->onceFor($row, $callback, fn () => 1)));
		$row->mark($raw, Unfinished::Failed);
		$job->run('SAVEPOINT s', 'ROLLBACK TO s');
		$this->assertSame(Unfinished::Failed, $row->read($raw)?->unfinished);
		$job->run('COMMIT');
		$this->assertSame(2, $this->primary->query(self::READ)->fetchColumn());
	}

	public function testACommitIsCheckedAfterARollbackHasUndoneASwitchOfTheSchema(): void
	{
		$job = new Job(self::$pool->connectWhileBehind(), 5);
		$job->pdo->setAttribute(PDO::ATTR_EMULATE_PREPARES, true);
		$job->run('BEGIN', self::WRITE, 'SAVEPOINT s', 'SET LOCAL search_path TO public', 'ROLLBACK TO s');
		(new FenceGuard($this->primary))->claim('a', 6);
		$this->assertFails(StaleFenceException::class, 'token 6,', fn () => $job->run('COMMIT'));
		$this->assertSame(1, $this->primary->query(self::READ)->fetchColumn());
	}

	public function testAReplicaThatStaysBehindFailsTheJobButNotItsRetry(): void
	{
		$job = new Job(new PDO(self::$pool->dsn), 5);
		$this->assertFails(CannotFenceException::class, 'more than 5 s behind', fn () => $job->run(self::READ));
		self::$pool->resume();
		$this->assertSame(1, (new Job($job->pdo, 6))->run(self::READ));
	}

	public function testTheDoctorAndOtherSettingsOfTheProxy(): void
	{
		$findings = fn () => array_keys(self::findings(new PDO(self::$pool->dsn . ';options=-clock_timeout=20s')));
		$read = fn () => (new Job(new PDO(self::$pool->dsn), 5))->run(self::READ);
		$this->assertSame(['warning fence-table-replica'], $findings());
		try {
			self::$pool->run("backend_weight0 = 1\nbackend_weight1 = 0");
			$this->assertSame([['warning fence-table-replica'], 1], [$findings(), $read()]);
			self::$pool->run('load_balance_mode = off');
			$this->assertSame([[], 1], [$findings(), $read()]);
			$perRead = "backend_weight0 = 1\nbackend_weight1 = 2\nstatement_level_load_balance = on";
			$host = Databases::parameters('pgsql')['host'];
			foreach (['', "backend_hostname2 = '$host'\nbackend_port2 = 5433\nbackend_weight2 = 0"] as $secondReplica) {
				self::$pool->run("$perRead\n$secondReplica");
				$this->assertSame(['problem fence-table-replica'], $findings());
				// A connection misses the replica once in 3^16. If it asked only once, that would be once in 3.
				for ($connection = 0; $connection < 15; $connection++) {
					$this->assertFails(CannotFenceException::class, 'statement_level_load_balance', $read);
					gc_collect_cycles();
				}
			}
			// If the primary is the last backend and answers first, only the doctor can tell.
			self::$pool->run("backend_port0 = 5433\nbackend_port1 = 5432\nstatement_level_load_balance = on");
			$this->assertSame(['problem fence-table-replica'], $findings());
		} finally {
			self::$pool->run();
		}
	}

	/** No proxy for MySQL is at hand. A server that is read-only for others answers our question as a replica does. */
	public function testOnMySql(): void
	{
		$pdo = Server::fresh('mysql')->connect();
		$pdo->exec('SET GLOBAL read_only = ON');
		try {
			$this->assertSame(['warning fence-table-replica'], array_keys(self::findings($pdo)));
			$this->assertSame(1, (new Job($pdo, 5))->transaction(self::WRITE, self::READ));
		} finally {
			$pdo->exec('SET GLOBAL read_only = OFF');
		}
	}
}
