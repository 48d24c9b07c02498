<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Console;

use Closure;
use PDO;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Console\Diagnosis;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Pdo\Console\IdCommand;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\UnfinishedException;

/** The shared part of redislock:once, and the messages that lead to it. */
final class IdCommandTest extends TestCase
{
	private PDO $pdo;

	private RawConnection $raw;

	protected function tearDown(): void
	{
		unset($this->pdo, $this->raw);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testItShowsResolvesAndForgetsOneId(string $driver): void
	{
		$this->connect($driver);
		$this->record('a')->mark($this->raw, Unfinished::Failed);
		$this->record('b')->mark($this->raw, Unfinished::Failed);
		$this->assertCommand(0, 'since 2023-11-14 22:13:20 UTC%aIt is flagged as unfinished: %scalled fail()', 'a');
		$this->assertCommand(2, 'not both', 'a', 'resolve forget');
		$this->assertCommand(2, 'bytes, not 0', '');
		foreach (['resolve', 'forget'] as $option) {
			$this->assertCommand(1, 'It is flagged%aNothing was changed', 'a', $option, static fn () => false);
			$this->assertCommand(1, 'is not recorded', 'A', $option, $this->fail(...));
		}
		$this->assertCommand(0, 'The flag was cleared', 'a', 'resolve');
		$this->assertCommand(0, 'since 2023-11-14 22:13:20 UTC%aIt is not flagged', 'a', 'resolve', $this->fail(...));
		$this->assertCommand(0, 'The ID was deleted', 'a', 'forget');
		$this->assertCommand(0, 'is not recorded', 'a');
		$this->assertCommand(0, 'It is flagged', 'b');
		$this->record('payment:');
		$this->assertCommand(1, 'only a prefix%aadd a value', 'payment:', 'resolve', $this->fail(...));
	}

	/** While it asks, somebody else forgets the id, and the job runs again with the same outcome. */
	#[DataProviderExternal(Server::class, 'all')]
	public function testItChangesOnlyWhatItHasShown(string $driver): void
	{
		$this->connect($driver);
		foreach (['resolve', 'forget'] as $id) {
			$this->record($id)->mark($this->raw, Unfinished::Failed);
			$this->assertCommand(1, 'in the meantime', $id, $id, function () use ($id): bool {
				$this->assertCommand(0, 'deleted', $id, 'forget');
				$this->record($id, secondsLater: 1)->mark($this->raw, Unfinished::Failed);
				return true;
			});
			$this->assertCommand(0, 'It is flagged', $id);
		}
	}

	public function testItCommitsItsChangeWithoutAutocommit(): void
	{
		$this->connect('mysql');
		foreach (['resolve' => 'It is not flagged', 'forget' => 'is not recorded'] as $id => $result) {
			$this->record($id)->mark($this->raw, Unfinished::Failed);
			$this->pdo->exec('SET autocommit = 0');
			$this->assertCommand(0, 'It is flagged', $id, $id);
			// The end of the command's process would roll back too.
			$this->pdo->exec('ROLLBACK; SET autocommit = 1');
			$this->assertCommand(0, $result, $id);
		}
	}

	public function testTheExceptionNamesACommandThatIsSafeToPaste(): void
	{
		$cause = Unfinished::AfterCommit->cause();
		$message = static fn (string $id): string => UnfinishedException::of($id, $cause)->getMessage();
		$this->assertStringMatchesFormat('%swrites are committed%s redislock:once fee:3 --resolve', $message('fee:3'));
		$this->assertStringContainsString('redislock:once fee:3 --forget', $message('fee:3'));
		foreach (['a b', '$HOME', '--forget', 'é'] as $id) {
			$this->assertStringContainsString("redislock:once --forget -- '$id'", $message($id));
			$this->assertStringEndsWith("redislock:once --resolve -- '$id'", $message($id));
		}
		foreach (["a\n", "a\nb", "'", '"', '\\', '{a}', '<info>', "\e", "\u{202e}", "\xff"] as $id) {
			$this->assertMatchesRegularExpression('/redislock:once --resolve -- ID \(.*$/', $message($id));
		}
		$this->assertStringContainsString('"é\u001b\u007f\u009b\u202e\n"', $message("é\e\x7f\u{9b}\u{202e}\n"));
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testTheDoctorCountsTheMarksThatFailACall(string $driver): void
	{
		$this->connect($driver);
		$this->record('finished');
		$this->record('page')->mark($this->raw, Unfinished::Released);
		// The stored flag of a callback that wrote and then called release(), which fails no call.
		$this->raw->pdo()->exec('UPDATE redislock_fences SET checks = -4 WHERE checks = -1');
		$this->assertSame([], $this->findings());
		foreach (Unfinished::STORED as $cause) {
			$this->record($cause->name)->mark($this->raw, $cause);
		}
		$this->assertSame(['hint fence-table-marks: once() has flagged 3 of 5 IDs as unfinished'], $this->findings());
	}

	public function testTheDoctorReadsOnlyAPartOfALargeTable(): void
	{
		$this->connect('sqlite');
		$this->pdo->exec("WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 100000)
			INSERT INTO redislock_fences SELECT CAST('}:redislock:once:' || i AS BLOB), 1, -3 FROM n");
		$this->assertStringContainsString('100000 of a sample of 100000 IDs', $this->findings()[0]);
	}

	private function connect(string $driver): void
	{
		$this->pdo = Server::fresh($driver)->connect();
		$this->raw = new RawConnection($this->pdo, FenceGuard::DEFAULT_TABLE, '');
	}

	private function record(string $id, int $secondsLater = 0): IdRow
	{
		$row = new IdRow($id, (1_700_000_000 + $secondsLater) * 1_000_000);
		$this->assertTrue($row->insert($this->raw));
		return $row;
	}

	private function findings(): array
	{
		$findings = (new Diagnosis(true, ''))->examine('main', fn () => [$this->pdo, FenceGuard::DEFAULT_TABLE]);
		return array_map(static fn (Finding $one): string => "$one->severity $one->id: $one->what", $findings);
	}

	private function assertCommand(int $status, string $says, string $id, string $with = '', ?Closure $ask = null): void
	{
		$lines = new \ArrayObject();
		$command = new IdCommand($this->raw, 'main', null, $lines->append(...), $ask ?? static fn () => true);
		$this->assertSame($status, $command->run($id, str_contains($with, 'resolve'), str_contains($with, 'forget')));
		$this->assertStringMatchesFormat("%A$says%A", implode("\n", [...$lines]));
	}
}
