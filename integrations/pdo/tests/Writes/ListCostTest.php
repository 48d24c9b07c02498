<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PDO;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\ListJob;
use RedisLock\Pdo\Tests\Support\RecordingPdo;
use RedisLock\Pdo\Tests\Support\Server;

/** A list of locks costs the database what one lock costs. */
final class ListCostTest extends TestCase
{
	#[DataProviderExternal(Server::class, 'all')]
	public function testAHundredLocksNeedTheStatementsOfOne(string $driver): void
	{
		$job = new ListJob($pdo = new RecordingPdo(Server::fresh($driver)->dsn));
		$fence = 0;
		foreach ([null, 'prefix:'] as $prefix) {
			foreach (ListJob::WAYS as $way => $steps) {
				// The first run also asks about the session.
				foreach ([1, 1, 2, 100] as $locks) {
					$claims = ListJob::claims(range(1, $locks), $fence += 100, $prefix);
					$costs[$locks] = $pdo->costOf(fn () => $job->run($claims, $steps));
				}
				$this->assertSame([$costs[1], $costs[1]], [$costs[2], $costs[100]], "$prefix$way");
			}
		}
		$jobs = $fence / 100;
		$this->assertEquals(2 * $jobs, $pdo->query('SELECT SUM(value) FROM writes')->fetchColumn());
	}

	/** The second connection asks whether it reaches the table in which the first has locked the rows. */
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testSoDoTheyOnASecondConnectionBesideAnOpenTransaction(string $driver): void
	{
		$server = Server::fresh($driver);
		$first = new ListJob($server->connect());
		$second = new ListJob($pdo = new RecordingPdo($server->dsn));
		foreach ([1, 1, 100] as $round => $locks) {
			$claims = ListJob::claims(range(1, $locks), 100 * $round + 1);
			$other = fn () => $second->run($claims, ['UPDATE writes SET value = value + 1 WHERE id = 2']);
			$steps = ['begin', ListJob::WRITE, 'checkEarly', $other, 'commit'];
			$costs[$locks] = $pdo->costOf(fn () => $first->run($claims, $steps));
		}
		$this->assertSame($costs[1], $costs[100]);
		$this->assertEquals([3, 3], $pdo->query('SELECT value FROM writes')->fetchAll(PDO::FETCH_COLUMN));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAListLeavesTheRowsThatItsLocksWouldLeaveOneByOne(string $driver): void
	{
		$rows = [];
		foreach ([1, 3] as $size) {
			$job = new ListJob(Server::fresh($driver)->connect());
			foreach (array_values(ListJob::WAYS) as $round => $steps) {
				foreach (array_chunk(ListJob::claims(['c', 'a', 'b'], 10 * $round + 1), $size) as $claims) {
					$job->run($claims, $steps);
				}
			}
			$locks = 'SELECT fence, checks FROM redislock_fences WHERE LENGTH(resource) = 1 ORDER BY resource';
			$rows[] = $job->pdo->query($locks)->fetchAll(PDO::FETCH_NUM);
		}
		$this->assertCount(3, $rows[0]);
		$this->assertSame($rows[0], $rows[1]);
	}

	/** Version 3.0 has sent these statements, which cost the database less than those for a list. */
	#[DataProviderExternal(Server::class, 'all')]
	public function testOneLockKeepsItsOwnStatements(string $driver): void
	{
		$job = new ListJob($pdo = new RecordingPdo(Server::fresh($driver)->dsn));
		$sent = $pdo->messagesOf(static function () use ($job): void {
			$job->run([new Claim('a', 5)], [ListJob::WRITE, 'begin', ListJob::WRITE, 'commit']);
			$job->run([new Claim('a', 6, 'p:')], [ListJob::WRITE, 'CREATE TEMPORARY TABLE extra (id INT)']);
		});
		$ours = preg_grep('/(INTO|FROM|UPDATE) .redislock_fences/', explode('; ', implode('; ', $sent)));
		$this->assertStringEqualsFile(__DIR__ . "/one-lock/$driver.sql", implode(";\n", $ours) . ";\n");
	}
}
