<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use App\Models\Counter;
use DomainException;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Writes\FencedPdo;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Tests\Support\Php;
use Throwable;
use ValueError;

/** Once::run(). */
final class OnceWithoutLockTest extends DatabaseTestCase
{
	private const WRITE = 'DB::table("counters")->where("id", 1)->increment("n")';

	/** For the processes that a test starts. */
	private array $variables = [];

	/** Without the extension, and without a client for Redis. */
	protected function php(): array
	{
		return Php::without('redislock', 'redis');
	}

	protected function environment(): array
	{
		return $this->variables + parent::environment();
	}

	private static function write(): void
	{
		DB::table('counters')->where('id', 1)->increment('n');
	}

	private function start(string $code): Process
	{
		$settings = ['database.default' => 'main', 'database.connections.main' => $this->database->settings()];
		$settings += ['redislock.fence_by_prefix' => config('redislock.fence_by_prefix')];
		$before = 'use RedisLock\Laravel\Once; config(' . var_export($settings, true) . ');';
		return $this->phpProcess('-r', Process::EVALUATE, "$before $code");
	}

	private function evaluate(string $code, int $status = 0): string
	{
		$process = $this->start($code);
		$this->assertSame($status, $process->wait(), $process->output());
		return $process->output();
	}

	private function inJob(string|array $id): ?bool
	{
		return $this->runSynchronously(static fn () => Fenced::once($id, self::write(...)), [Fenced::writes('a')]);
	}

	public function testAnIdMayBeAListOfParts(): void
	{
		$this->useDatabase('sqlite');
		$run = static fn (string|array $id): ?bool => Once::run($id, self::write(...));
		$this->assertSame([true, null, null], [$run('fee:7'), $run(['fee', 7]), $this->inJob(['fee', '7'])]);
		$this->assertSame([true, null, null], [$run(['c#']), $run(['c#']), $this->inJob(['c#'])]);
		$this->assertSame([true, null, null], [$this->inJob(['fee', 0]), $run('fee:0'), $this->inJob('fee:0')]);
		foreach ([['fee', null], ['fee', ''], ['fee', new Counter()], ['fee' => 7], []] as $id) {
			$this->assertThrows(static fn () => $run($id), ValueError::class, 'once() ID');
			$this->assertThrows(fn () => $this->inJob($id), ValueError::class, 'once() ID');
		}
		$this->assertSame(3, $this->database->committed());
	}

	/** The first three that get into the callback are killed there, and the fourth right after its commit. */
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testEightProcessesWithOneId(string $kind): void
	{
		$this->useDatabase($kind);
		$file = "{$_SERVER['TEST_WORK']}/$this->id";
		$code = strtr(<<<'PHP'
			$count = fn (string $what) => strlen(@file_get_contents("%file.$what"));
			file_put_contents('%file.ready', '.', FILE_APPEND);
			while ($count('ready') < 8) {
				usleep(5000);
			}
			$work = function () use ($count): void {
				%write;
				file_put_contents('%file.entered', '.', FILE_APPEND);
				if ($count('entered') < 4) {
					posix_kill(getmypid(), SIGKILL);
				}
			};
			// On MySQL, those who have waited for a rolled-back id deadlock with each other.
			$isDeadlock = fn (Throwable $problem) => str_contains($problem->getMessage(), 'Deadlock');
			if (retry(50, fn () => Once::run('id', $work), 10, $isDeadlock)) {
				posix_kill(getmypid(), SIGKILL);
			}
			echo 'skipped';
			PHP, ['%file' => $file, '%write' => self::WRITE]);
		$processes = array_map(fn () => $this->start($code), range(1, 8));
		$ends = array_map(static fn (Process $one): string => "{$one->wait()} {$one->output()}", $processes);
		$this->assertEquals(['-9 ' => 4, '0 skipped' => 4], array_count_values($ends));
		$this->assertSame([1, '....'], [$this->database->committed(), file_get_contents("$file.entered")]);
	}

	/** SQLite has no other clock than the writer's. */
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAWriterWhoseClockIsWrongByAYear(string $kind): void
	{
		$this->useDatabase($kind);
		$file = "{$_SERVER['TEST_WORK']}/$this->id";
		$source = dirname(__DIR__, 4) . '/tests/php/include/shift.c';
		$this->assertSame(0, proc_close(proc_open(['cc', '-shared', '-fPIC', '-o', "$file.so", $source], [], $pipes)));
		$this->variables = ['LD_PRELOAD' => "$file.so", 'CLOCK_SHIFT_FILE' => $file];
		$this->assertTrue(Once::run('0', self::write(...)));
		foreach ([-365, 365] as $days) {
			file_put_contents($file, pack('q', $days * 86400_000_000));
			$run = "Once::run('$days', fn () => " . self::WRITE . ')';
			$time = $this->evaluate("$run; Artisan::call('redislock:clean-up'); echo time();");
			$this->assertEquals($days, round(((int) $time - time()) / 86400));
			Artisan::call('redislock:clean-up');
			$this->assertSame([null, null], [$this->inJob('0'), $this->inJob("$days")]);
		}
		$this->assertSame([true, 4], [$this->inJob('later'), $this->database->committed()]);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testItSharesItsIdsWithJobs(bool $byPrefix): void
	{
		$this->useDatabase('sqlite');
		config(['redislock.fence_by_prefix' => $byPrefix]);
		$this->assertTrue($this->inJob('a'));
		$code = 'echo json_encode([Once::run("a", fn () => null), Once::run("b", fn () => null)]);';
		$this->assertSame(['[null,true]', null], [$this->evaluate($code), $this->inJob('b')]);
		$this->variables = ['CACHE_PREFIX' => 'another tenant'];
		$this->assertSame($byPrefix ? '[true,true]' : '[null,null]', $this->evaluate($code));
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testAFailedCallLeavesNothing(string $kind): void
	{
		$this->useDatabase($kind);
		$failures = [
			static fn () => throw new DomainException(),
			DB::beginTransaction(...),
			DB::commit(...),
			static fn () => DB::unprepared('COMMIT'),
			static fn () => [DB::rollBack(), self::write()],
			static fn () => [DB::reconnect(), self::write()],
		];
		foreach ($failures as $number => $failure) {
			$work = fn () => [self::write(), DB::afterCommit($this->fail(...)), $failure()];
			$this->assertThrows(static fn () => Once::run('id', $work), Throwable::class);
			DB::transaction(static fn () => null);
			$state = [DB::transactionLevel(), $this->database->committed(), DB::getPdo() instanceof FencedPdo];
			$this->assertSame([0, 0, false], $state, "failure $number");
		}
		DB::beginTransaction();
		$this->assertSame([true, null], [Once::run('id', self::write(...)), Once::run('id', self::write(...))]);
		DB::rollBack();
		$this->assertSame([true, 1], [Once::run('id', self::write(...)), $this->database->committed()]);
	}

	public function testARefusedCommitLeavesNoWorkForTheNextOne(): void
	{
		$this->useDatabase('pgsql');
		DB::statement('CREATE TABLE late (n INT UNIQUE DEFERRABLE INITIALLY DEFERRED)');
		$work = fn () => [DB::insert('INSERT INTO late VALUES (1), (1)'), DB::afterCommit($this->fail(...))];
		$this->assertThrows(static fn () => Once::run('id', $work), PDOException::class, 'duplicate key');
		$this->assertSame([true, 1], [Once::run('id', self::write(...)), $this->database->committed()]);
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testAShutdownFunctionWritesAfterExit(string $kind): void
	{
		$this->useDatabase($kind);
		$write = self::WRITE;
		$atShutdown = "register_shutdown_function(fn () => DB::transaction(fn () => $write));";
		$this->evaluate("$atShutdown Once::run('id', fn () => [$write, $write, exit(3)]);", 3);
		$this->assertSame(1, $this->database->committed());
		$this->evaluate("Once::run('id', fn () => [$write, DB::afterCommit(fn () => exit(3))]);", 3);
		$this->assertSame(2, $this->database->committed());
		$this->expectExceptionMessage('its work may be unfinished');
		Once::run('id', self::write(...));
	}

	public function testInsideAFencedJobItIsFenced(): void
	{
		$this->useDatabase('pgsql');
		$overtaken = function (): void {
			self::write();
			$this->database->pdo->exec("UPDATE redislock_fences SET fence = fence + 1 WHERE resource = 'a'");
		};
		$job = fn () => $this->runSynchronously(static fn () => Once::run('id', $overtaken), [Fenced::writes('a')]);
		$this->assertThrows($job, StaleFenceException::class);
		$this->assertSame([0, true], [$this->database->committed(), Once::run('id', self::write(...))]);
	}

	public function testMistakesNameTheirRemedy(): void
	{
		$this->useDatabase('sqlite');
		config(['database.connections.second.read' => [], 'database.connections.second.write' => []]);
		$write = self::write(...);
		$this->assertThrows(static fn () => Fenced::once('id', $write), CannotFenceException::class, 'Once::run()');
		$nested = static fn () => Once::run('outer', static fn () => Fenced::once('id', $write));
		$this->assertThrows($nested, CannotFenceException::class, 'Once::run()');
		$this->assertThrows(static fn () => Once::run('', $write), ValueError::class, '1 to 1024 bytes');
		$onReplica = static fn () => Once::run('id', $write, 'second::read');
		$this->assertThrows($onReplica, CannotFenceException::class, 'Use the connection "second"');
		Schema::drop('redislock_fences');
		$this->assertThrows(static fn () => Once::run('id', $write), CannotFenceException::class, 'redislock:install');
		$this->assertSame(0, $this->database->committed());
	}
}
