<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use Closure;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Isolation;
use RedisLock\Pdo\Tests\Support\ListJob;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Tests\Support\HostileTexts;
use RedisLock\Tests\Support\Php;

/** One statement checks all locks of a list, and lets none of them escape. */
final class ListLossTest extends TestCase
{
	private Server $server;

	private PDO $other;

	private ListJob $job;

	protected function tearDown(): void
	{
		unset($this->other, $this->job);
		gc_collect_cycles();
	}

	public static function sessions(): iterable
	{
		foreach (['read committed', 'repeatable read', 'serializable'] as $level) {
			yield "pgsql, $level" => ['pgsql', ["SET default_transaction_isolation = '$level'"]];
		}
		foreach (Isolation::all() as $name => [$driver, $level]) {
			if ($driver === 'mysql') {
				yield $name => [$driver, array_slice(Isolation::begin($driver, $level), 0, -1)];
			}
		}
		yield 'sqlite' => ['sqlite', []];
	}

	#[DataProvider('sessions')]
	public function testEachLockLostAtEachStepStoresNoLaterWriteOrId(string $driver, array $settings): void
	{
		$this->open($driver);
		array_map($this->job->pdo->exec(...), $settings);
		$fence = 0;
		foreach (ListJob::WAYS as $way => $steps) {
			// Only once() has a commit after its last step.
			foreach (range(0, count($steps) - ($way === 'once()' ? 0 : 1)) as $before) {
				foreach (['9', '10', 'a'] as $lost) {
					$claims = ListJob::claims(['a', '9', '10'], $fence += 10);
					$this->loseBefore($before, $steps, $claims, $lost, "$way: $lost lost before step $before");
				}
			}
		}
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testNestedListsAreCheckedBeyondAHundredRows(string $driver): void
	{
		$this->open($driver);
		foreach ([1000, 1099, 1100, 1999, 2000] as $round => $lost) {
			$claims = ListJob::claims(range(2000, 1000), 2000 * $round + 1);
			$this->job->run($claims, [ListJob::WRITE]);
			$this->overtake("$lost", 2000 * ($round + 1));
			$this->assertRejected("$lost", $claims);
		}
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testANewerClaimOnTheSameRowDoesNotCoverAnOlderOne(string $driver): void
	{
		$this->open($driver);
		$this->job->run($older = ListJob::claims(['a', 'b'], 1), [ListJob::WRITE]);
		$this->job->run($newer = ListJob::claims(['b', 'c'], 5), [ListJob::WRITE]);
		$this->assertRejected('b', [...$older, ...$newer]);
		$this->assertRejected('b', [...$newer, ...$older]);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testTwoEqualClaimsOnTheSameRowPass(string $driver): void
	{
		$this->open($driver);
		$this->job->run([...ListJob::claims(['a', 'b'], 1), ...ListJob::claims(['b', 'c'], 2)], [ListJob::WRITE]);
		$this->assertSame([1, 0], $this->stored());
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testTheTokenOfAnotherLockOfTheListIsNoMatch(string $driver): void
	{
		$this->open($driver);
		$this->job->run($claims = ListJob::claims(['a', 'b'], 1), [ListJob::WRITE]);
		$this->overtake('a', 2);
		$this->assertRejected('a', $claims);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testARowThatIsGoneOrHasFallenBackRejectsTheList(string $driver): void
	{
		$this->open($driver);
		$this->job->run($claims = ListJob::claims(['a', 'b', 'c'], 5), [ListJob::WRITE]);
		$this->other->exec('UPDATE redislock_fences SET fence = 1 WHERE fence = 6');
		$this->assertRejected('b', $claims);
		$this->other->exec('DELETE FROM redislock_fences WHERE fence = 1');
		$this->assertRejected('b', $claims);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testATenantsLockKeepsItsTagBetweenOtherLocks(string $driver): void
	{
		$this->open($driver);
		$claims = [...ListJob::claims(['a', 'b', 'd', 'e'], 1), new Claim('c', 5, tenant: 'one:')];
		$this->job->run($claims, [ListJob::WRITE]);
		$this->job->run([new Claim('c', 6, tenant: 'other:')], [ListJob::WRITE]);
		$this->job->run($claims, [ListJob::WRITE]);
		$this->job->run([new Claim('c', 7, tenant: 'one:')], [ListJob::WRITE]);
		$this->assertRejected('c', $claims);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testARowFromBeforeThePrefixesRejectsOnlySmallerTokens(string $driver): void
	{
		$this->open($driver);
		$claims = [...ListJob::claims(['a', 'b', 'c'], 5, 'one:'), new Claim('b', 9, 'two:')];
		$this->overtake('b', 6);
		$this->job->run($claims, ListJob::WAYS['DDL']);
		$this->overtake('b', 7);
		$this->assertRejected('b', $claims);
	}

	#[TestWith(['pgsql', true])]
	#[TestWith(['pgsql', false])]
	#[TestWith(['mysql', true])]
	#[TestWith(['mysql', false])]
	#[TestWith(['sqlite', false])]
	public function testEachNameHasItsOwnRow(string $driver, bool $emulates): void
	{
		$this->open($driver, [PDO::ATTR_EMULATE_PREPARES => $emulates]);
		$similar = ['a', 'A', 'a ', "a\0", 'á', '0', '00', '-0', '1e1', '10', "\xff", str_repeat('a', 1025)];
		$names = array_values(array_unique([...$similar, ...array_filter(HostileTexts::upTo(1024))]));
		foreach ($names as $round => $lost) {
			$claims = ListJob::claims($names, 1000 * $round + 1);
			$this->job->run($claims, [ListJob::WRITE]);
			$this->job->run([new Claim($lost, 1000 * ($round + 1))], [ListJob::WRITE]);
			$this->assertRejected($lost, $claims);
		}
	}

	/** A table that has little more than the list's rows tempts the server to scan it. */
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheCheckLocksItsOwnRowsAndNoOthers(string $driver): void
	{
		$this->open($driver);
		$this->overtake('150b', 1);
		$names = array_map(strval(...), range(100, 199));
		$claims = ListJob::claims($names, 1);
		$this->job->run($claims, [ListJob::WRITE]);
		$this->other->query(($driver === 'mysql' ? 'ANALYZE TABLE' : 'ANALYZE') . ' redislock_fences')->fetchAll();
		$probe = function () use ($names): void {
			$this->assertSame($names, $this->lockedAmong([...$names, '150b']));
			$this->assertSame([true, true, true], array_map($this->overtake(...), ['0', '150a', 'z'], [1, 1, 1]));
		};
		$this->job->run($claims, ['begin', ListJob::WRITE, 'checkEarly', $probe, 'commit']);
		$this->job->run($claims, ['begin', fn () => $this->job->fenced->table->hold($claims), $probe, 'commit']);
	}

	/**
	 * A holder that locks these rows one by one must never deadlock with the list. The order of their bytes is neither
	 * that of numbers, nor that of a collation, nor that in which the table has stored them.
	 */
	#[TestWith(['pgsql', 'claim'])]
	#[TestWith(['pgsql', 'check'])]
	#[TestWith(['pgsql', 'hold'])]
	#[TestWith(['mysql', 'claim'])]
	#[TestWith(['mysql', 'check'])]
	#[TestWith(['mysql', 'hold'])]
	public function testTheRowsAreLockedInTheOrderOfTheirBytes(string $driver, string $step): void
	{
		$this->open($driver);
		$names = ['a', 'C', '9', 'B', '10'];
		array_map($this->overtake(...), $names, range(1, 5));
		$blocker = $this->server->connect();
		$blocker->beginTransaction();
		$blocker->query("SELECT 1 FROM redislock_fences WHERE resource = 'B' FOR UPDATE")->fetchAll();
		$code = <<<'PHP'
			require $argv[1];
			$table = (new RedisLock\Pdo\Tests\Support\ListJob($pdo = new PDO($argv[2])))->fenced->table;
			$claims = RedisLock\Pdo\Tests\Support\ListJob::claims(array_slice($argv, 4), 1);
			match ($argv[3]) {
				'claim' => $table->claim($claims, thenBegin: false),
				'check' => $table->autocommit($claims, fn () => true),
				'hold' => [$pdo->exec('BEGIN; UPDATE writes SET value = 1'), $table->hold($claims)],
			};
			PHP;
		$arguments = [__DIR__ . '/../../vendor/autoload.php', $this->server->dsn, $step, ...$names];
		$process = proc_open([...Php::command(), '-r', $code, ...$arguments], [], $pipes);
		try {
			$this->awaitBlockedStatement();
			$this->assertSame(['9', 'B', '10'], $this->lockedAmong($names));
		} finally {
			$blocker->rollBack();
			$status = proc_close($process);
		}
		$this->assertSame(0, $status);
	}

	public function testAListDoesNotConflictWithOtherLocksAtSerializable(): void
	{
		$this->open('pgsql');
		$this->other->exec("INSERT INTO redislock_fences SELECT int4send(n), 1, 1 FROM generate_series(1, 1000) AS n");
		$this->other->exec('ANALYZE redislock_fences');
		$this->job->pdo->exec("SET default_transaction_isolation = 'serializable'");
		$probe = fn () => $this->assertSame(0, $this->other->query(<<<'SQL'
			SELECT COUNT(*) FROM pg_locks
			WHERE mode = 'SIReadLock' AND locktype = 'relation' AND relation = to_regclass('redislock_fences')
			SQL)->fetchColumn());
		$this->job->run(ListJob::claims(range(1, 30), 1), ['begin', ListJob::WRITE, 'checkEarly', $probe, 'commit']);
	}

	private function open(string $driver, array $attributes = []): void
	{
		$this->server = Server::fresh($driver);
		$this->job = new ListJob($this->server->connect($attributes));
		$this->other = $this->server->connect();
		$this->other->exec(match ($driver) {
			'pgsql' => "SET lock_timeout = '10s'",
			'mysql' => 'SET innodb_lock_wait_timeout = 10',
			'sqlite' => 'PRAGMA busy_timeout = 0',
		});
	}

	private function loseBefore(int $step, array $steps, array $claims, string $lost, string $case): void
	{
		$expected = null;
		$lose = function () use ($claims, $lost, &$expected): void {
			// A successor has to wait once the transaction has checked its rows, and on SQLite once it has written.
			if ($this->lockedAmong([$lost]) === [] && $this->overtake($lost, $claims[0]->fence + 9)) {
				$expected = [$lost, $this->stored()];
			}
		};
		array_splice($steps, $step, 0, [$lose]);
		[$writes] = $this->stored();
		try {
			$this->job->run($claims, $steps);
			// On MySQL, DDL has committed the transaction, so the last step has nothing left to reject.
			$isDone = $expected !== null && $expected[1][0] === $writes + 2;
			$this->assertTrue($expected === null || $isDone, "$case was not rejected");
			$this->assertSame($writes + 2, $this->stored()[0], $case);
		} catch (StaleFenceException $stale) {
			$this->assertSame($expected, [$stale->resource, $this->stored()], $case);
		} catch (PDOException $problem) {
			// SQLite itself refuses the write of a transaction that has read before the successor's claim.
			$this->assertStringContainsString('database is locked', $problem->getMessage(), $case);
			$this->assertSame($expected, [$lost, $this->stored()], $case);
		}
	}

	/** @return bool false if SQLite is busy */
	private function overtake(string $name, int $fence): bool
	{
		try {
			(new FenceGuard($this->other))->claim($name, $fence);
			return true;
		} catch (PDOException $problem) {
			return str_contains($problem->getMessage(), 'database is locked') ? false : throw $problem;
		}
	}

	/** @return array{int, int} the number of writes, and that of IDs */
	private function stored(): array
	{
		$ids = 'SELECT COUNT(*) FROM redislock_fences WHERE LENGTH(resource) > 10';
		$row = $this->other->query("SELECT value, ($ids) FROM writes WHERE id = 1")->fetchAll(PDO::FETCH_NUM)[0];
		return array_map(intval(...), $row);
	}

	/** Tries the check of a commit, the check that comes before DDL, and the claim of another connection. */
	private function assertRejected(string $name, array $claims): void
	{
		$before = $this->stored();
		$steps = [
			fn () => $this->job->run($claims, [ListJob::WRITE]),
			fn () => $this->job->fenced->table->peek($claims),
			fn () => (new ListJob($this->server->connect()))->run($claims, [ListJob::READ]),
		];
		$this->assertSame([$name, $name, $name], array_map(self::rejectedLock(...), $steps));
		$this->assertSame($before, $this->stored());
	}

	private static function rejectedLock(Closure $step): ?string
	{
		try {
			$step();
			return null;
		} catch (StaleFenceException $stale) {
			return $stale->resource;
		}
	}

	/** @return list<string> the names whose rows exist and are locked */
	private function lockedAmong(array $names): array
	{
		if ($this->server->driver === 'sqlite') {
			return [];
		}
		$finds = fn (string $name, string $clause): bool =>
			$this->other->query("SELECT 1 FROM redislock_fences WHERE resource = '$name' $clause")->fetchAll() !== [];
		$isLocked = static fn (string $name): bool => $finds($name, '') && !$finds($name, 'FOR UPDATE SKIP LOCKED');
		return array_values(array_filter($names, $isLocked));
	}

	private function awaitBlockedStatement(): void
	{
		// Skip InnoDB's report of the last deadlock, which has the same words.
		$waits = fn (): bool => $this->server->driver === 'pgsql'
			? $this->other->query('SELECT COUNT(*) FROM pg_locks WHERE NOT granted')->fetchColumn() > 0
			: str_contains(
				strstr($this->other->query('SHOW ENGINE INNODB STATUS')->fetchColumn(2), "\nTRANSACTIONS\n"),
				"\nLOCK WAIT ",
			);
		for ($deadline = time() + 30; !$waits(); usleep(5000)) {
			$this->assertLessThan($deadline, time(), 'The statement does not wait');
		}
	}
}
