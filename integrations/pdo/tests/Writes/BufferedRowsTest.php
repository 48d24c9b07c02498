<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PDO;
use PDOException;
use PDOStatement;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\ReturnedRows;
use RedisLock\Pdo\Writes\SpooledRows;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\Php;
use RuntimeException;

/** A job must get each row that the fence has set aside, unchanged. Otherwise it would skip work, or do it wrongly. */
final class BufferedRowsTest extends TestCase
{
	use Failures;

	private const ROWS = "SELECT 1 AS id, 'a' AS name UNION ALL SELECT 2, NULL";

	#[TestWith([PDO::FETCH_ASSOC, PDO::FETCH_ASSOC])]
	#[TestWith([PDO::FETCH_ASSOC, PDO::FETCH_NUM])]
	#[TestWith([PDO::FETCH_BOTH, PDO::FETCH_BOTH])]
	#[TestWith([PDO::FETCH_BOTH, PDO::FETCH_DEFAULT])]
	#[TestWith([PDO::FETCH_BOTH, PDO::FETCH_OBJ])]
	#[TestWith([PDO::FETCH_OBJ, PDO::FETCH_COLUMN])]
	public function testSpooledRowsAreThoseOfPdo(int $stored, int $fetched): void
	{
		$pdo = new PDO('sqlite::memory:');
		$rows = self::spool($pdo->query(self::ROWS), $stored);
		$this->assertEquals($pdo->query(self::ROWS)->fetchAll($fetched), $rows->rest($fetched));
		$this->assertSame([false, false], [$rows->next($fetched), $rows->next(PDO::FETCH_NUM)]);
	}

	public function testABinaryValueKeepsItsBytes(): void
	{
		$result = Server::fresh('pgsql')->connect()->query("SELECT 1 AS id, decode('00ff', 'hex') AS bytes");
		$this->assertSame("\0\xff", stream_get_contents(self::spool($result, PDO::FETCH_ASSOC)->nextColumn(1)));
	}

	public function testAColumnIsNotLostBecauseOfItsName(): void
	{
		$rows = self::spool((new PDO('sqlite::memory:'))->query('SELECT 1 AS id, 2 AS id'), PDO::FETCH_ASSOC);
		$this->assertFails(CannotFenceException::class, 'its own name', fn () => $rows->next(PDO::FETCH_NUM));
		$this->assertFails(CannotFenceException::class, 'its own name', fn () => ReturnedRows::query([['id' => 2]], 2));
	}

	public function testAFailureDoesNotLookLikeTheLastRow(): void
	{
		$rows = new SpooledRows(PDO::FETCH_ASSOC, 1);
		$this->assertFails(PDOException::class, 'lost', fn () => $rows->fill(fn () => throw new PDOException('lost')));
		$this->assertFails(RuntimeException::class, 'cannot continue', fn () => $rows->next(PDO::FETCH_ASSOC));
		$this->assertFails(RuntimeException::class, 'cannot continue', fn () => $rows->rest(PDO::FETCH_ASSOC));
	}

	/** PHP chooses its temporary folder only once, so this needs a process of its own. */
	public function testNorDoesATemporaryFileThatCannotBeWritten(): void
	{
		$code = <<<'PHP'
			require $argv[1];
			$left = array_fill(0, 3, ['text' => str_repeat('a', 1_000_000)]);
			$rows = new RedisLock\Pdo\Writes\SpooledRows(PDO::FETCH_ASSOC, 1);
			try {
				@$rows->fill(function () use (&$left) {
					return array_pop($left) ?? false;
				});
				echo count(array_filter(@$rows->rest(PDO::FETCH_ASSOC))), ' of 3 rows';
			} catch (RuntimeException $problem) {
				echo $problem->getMessage();
			}
			PHP;
		$setting = 'sys_temp_dir=' . Environment::folder() . '/missing';
		$command = [...Php::command(), '-d', $setting, '-r', $code, __DIR__ . '/../../vendor/autoload.php'];
		exec(implode(' ', array_map(escapeshellarg(...), $command)), $output);
		$this->assertStringStartsWith('Could not buffer the rows', implode("\n", $output));
	}

	#[TestWith(['sqlite', 0.1])]
	#[TestWith(['pgsql', '0.1'])]
	public function testAWriteCommitsAndReturnsItsRows(string $driver, float|string $share): void
	{
		$server = Server::fresh($driver);
		$job = new Job($pdo = $server->connect(), 5);
		$sql = 'UPDATE writes SET value = 7 RETURNING id, \'a\' AS "the ""name""", 0.1 AS share, NULL AS absent';
		$buffer = static fn (PDOStatement $result) =>
			$pdo->query(ReturnedRows::query($result->fetchAll(PDO::FETCH_ASSOC), $result->columnCount()));
		// Symfony's wrapper asks this first, which must not send a query for PostgreSQL to another database.
		$this->assertFalse($job->underFence(fn () => $job->fenced->wouldDiscardRows($sql) && Sql::streams($pdo)));
		$result = $job->underFence(fn () => $job->fenced->statement($sql, fn () => $pdo->query($sql), $buffer));

		$rest = ['the "name"' => 'a', 'share' => $share, 'absent' => null];
		$this->assertSame([['id' => 1] + $rest, ['id' => 2] + $rest], $result->fetchAll(PDO::FETCH_ASSOC));
		$this->assertSame(14, $server->connect()->query('SELECT SUM(value) FROM writes')->fetchColumn());
	}

	private static function spool(PDOStatement $result, int $mode): SpooledRows
	{
		$rows = new SpooledRows($mode, $result->columnCount());
		$rows->fill(static fn () => $result->fetch($mode));
		return $rows;
	}
}
