<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Jobs\Increment;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use PDOException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Tests\Faults\Race;
use RedisLock\Pdo\Tests\Faults\Sweep;
use RedisLock\Pdo\Writes\FenceTable;

/** Fenced writes on two nodes of MariaDB Galera. TEST_RACE_JOBS makes the races longer. */
#[Group('galera')]
final class GaleraTest extends DatabaseTestCase
{
	public function testNoUpdateIsLostWhereverTheLockIsTakenAway(): void
	{
		$sweep = new Sweep(new CounterDatabase('galera'), $this->program());
		$this->assertGreaterThan(0, $sweep->run('plain')['lost'], 'without the switch');
		foreach (['fenceWrites', 'fenceWrites transaction', 'fencedTransaction'] as $form) {
			$result = $sweep->run($form);
			$this->assertSame(0, $result['lost'], $form);
			$this->assertGreaterThan(0, $result['refused'], $form);
		}
	}

	public function testRacingWorkers(): void
	{
		$race = new Race($database = new CounterDatabase('galera'));
		$forms = ['fenceWrites', 'fenceWrites transaction', 'fencedTransaction'];
		$push = fn (int $job) => Queue::push(new Increment("race {$forms[$job % 3]}"));
		array_map($race->addWorker(...), array_fill(0, 4, $this->program('queue:work', '--sleep=0.02', '--quiet')));
		$jobs = $race->run((int) getenv('TEST_RACE_JOBS') ?: 60, $push, static fn (): bool => Queue::size() === 0);
		$this->assertSame([$jobs, 0], [$database->committed(), $database->lost()]);
	}

	/** The holder's node cannot apply the successor's claim, because it is busy with an earlier, large write. */
	#[TestWith(['statement'])]
	#[TestWith(['transaction'])]
	#[TestWith(['COMMIT as SQL'])]
	#[TestWith(['implicit commit'])]
	#[TestWith(['fencedTransaction'])]
	public function testAClaimThatTheNodeHasNotAppliedYetRefusesTheCommit(string $form): void
	{
		$this->useDatabase('galera');
		$there = $this->database->secondNode;
		$there->query("SELECT * FROM {$this->database->name}.cache_locks");
		$there->exec("USE {$this->database->name}");
		$overtakeThenWrite = function () use ($there): void {
			DB::table('counters')->first();
			$there->exec("INSERT INTO notes (body) SELECT seq FROM seq_1_to_30000");
			(new FenceGuard($there))->claim('a', FenceGuard::MAX_FENCE);
			DB::table('counters')->update(['n' => 1]);
		};
		$job = fn ($job) => match ($form) {
			'statement' => $overtakeThenWrite(),
			'transaction' => DB::transaction($overtakeThenWrite),
			'COMMIT as SQL' => [DB::unprepared('BEGIN'), $overtakeThenWrite(), DB::unprepared('COMMIT')],
			'implicit commit' => [DB::unprepared('BEGIN'), $overtakeThenWrite(), DB::unprepared('BEGIN')],
			'fencedTransaction' => $job->fencedTransaction($overtakeThenWrite),
		};
		try {
			$this->runSynchronously($job, [(new Fenced('a'))->fenceWrites($form !== 'fencedTransaction')]);
			$this->fail('the overtaken job has committed');
		} catch (PDOException | StaleFenceException $problem) {
			$this->assertMatchesRegularExpression('/ is stale for |1213 Deadlock/', $problem->getMessage());
		}
		$this->assertSame(0, $this->database->committed());
		$this->assertNotEquals(5, DB::scalar('SELECT @@wait_timeout'));
	}

	/** Otherwise the server would close the worker's connection whenever it is idle for five seconds. */
	public function testARefusedRollbackOfAWriteRestoresTheIdleTimeout(): void
	{
		$database = new CounterDatabase('galera');
		$pdo = $database->connect();
		$pdo->exec('SET wait_timeout = 1234');
		$failingWrite = static function () use ($pdo, $database): bool {
			$sql = "UPDATE $database->name.counters SET n = n + 1";
			$pdo->exec($sql);
			$database->secondNode->exec($sql);
			// This returns when our node has applied the other write, and so has aborted our transaction.
			$database->committed();
			return false;
		};
		(new FenceTable($pdo, FenceGuard::DEFAULT_TABLE, ''))->autocommit([new Claim('a', 5)], $failingWrite);
		$this->assertFalse($pdo->inTransaction());
		$this->assertSame([1234, 1], [$pdo->query('SELECT @@wait_timeout')->fetchColumn(), $database->committed()]);
	}

	/** Nobody loses a lock. Two jobs write one row on two nodes, until Galera has refused many of their commits. */
	#[TestWith(['$add()'])]
	#[TestWith(['DB::transaction($add)'])]
	public function testEveryCommitThatReturnedIsStored(string $write): void
	{
		$database = new CounterDatabase('galera');
		$workers = [];
		foreach ([$database->settings(), $database->settingsOfRival()] as $node => $settings) {
			$settings = var_export($settings, true);
			$workers[] = $this->phpProcess('-r', Process::EVALUATE, <<<CODE
				config(['database.default' => 'main', 'database.connections.main' => $settings]);
				\$add = fn () => DB::table('counters')->where('id', 1)->increment('n');
				\$work = function () use (\$add): void {
					for (\$done = 0; DB::table('counters')->where('id', 2)->value('n') < 150;) {
						try {
							$write;
							\$done++;
						} catch (PDOException \$problem) {
							str_contains(\$problem->getMessage(), '1213') || throw \$problem;
							rescue(fn () => DB::table('counters')->where('id', 2)->increment('n'), report: false);
						}
					}
					echo \$done, ' ', DB::scalar('SELECT @@wait_timeout');
				};
				\$lock = (new RedisLock\Laravel\Fenced('n$node'))->fenceWrites();
				dispatch_sync(new App\Jobs\ScriptedJob(\$work, [\$lock]));
				CODE);
		}
		$returned = 0;
		foreach ($workers as $worker) {
			$this->assertSame(0, $worker->wait(180), $worker->output());
			$this->assertMatchesRegularExpression('/^\d+ 28800$/', $worker->output());
			$returned += (int) $worker->output();
		}
		$this->assertSame($returned, $database->committed());
	}

	private function program(string ...$arguments): array
	{
		$command = [...$this->php(), 'counter-worker.php', ...$arguments];
		return [$command, $_SERVER['TEST_APPLICATION'], $this->environment()];
	}
}
