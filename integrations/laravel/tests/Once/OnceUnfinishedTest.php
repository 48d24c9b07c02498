<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use App\Jobs\ScriptedJob;
use ArrayObject;
use Closure;
use DomainException;
use Illuminate\Database\Events\TransactionCommitted;
use Illuminate\Queue\Events\JobProcessed;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use LogicException;
use PDOException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\LogLines;
use RedisLock\LostException;

/** An id that commits although its work is not done: the next attempt fails, and says why. */
final class OnceUnfinishedTest extends DatabaseTestCase
{
	private ArrayObject $reports;

	public static function setUps(): iterable
	{
		yield 'pgsql, fenced' => ['pgsql', 'redis', true];
		yield 'pgsql, without a lock' => ['pgsql', 'database', false];
		yield 'mysql, fenced' => ['mysql', 'database', true];
		yield 'mysql, without a lock' => ['mysql', 'redis', false];
		yield 'sqlite, fenced' => ['sqlite', 'database', true];
	}

	private static function write(): void
	{
		DB::table('counters')->where('id', 1)->increment('n');
	}

	private static function writeAndRollBack(): void
	{
		DB::beginTransaction();
		self::write();
		DB::rollBack();
	}

	private function prepare(string $kind, string $queue): void
	{
		$this->useDatabase($kind);
		config(['queue.default' => $queue]);
		$this->reports = $this->collectReports();
	}

	/** Runs the job, without a limit of tries, until its queue is empty. Returns its attempts and its failures. */
	private function work(Closure $handle, bool $isFenced = true): array
	{
		[$attempts, $failures] = [0, []];
		$counted = static function (ScriptedJob $job) use ($handle, &$attempts): void {
			$attempts++;
			$handle($job);
		};
		$failed = static function ($problem) use (&$failures): void {
			$failures[] = $problem->getMessage();
		};
		dispatch(new ScriptedJob($counted, $isFenced ? [Fenced::writes('a')] : [], failed: $failed));
		while (Queue::size() > 0 && $attempts < 9) {
			$options = new WorkerOptions(sleep: 0, maxTries: 0);
			$this->workNextJob(config('queue.default'), $this->id, $options);
			$this->assertSame(0, DB::transactionLevel());
		}
		return [$attempts, $failures];
	}

	private function assertFailsWith(string $cause, int $attempts, array $outcome): void
	{
		$this->assertSame([$attempts, 1], [$outcome[0], count($outcome[1])], $cause);
		$this->assertStringMatchesFormat("once() has skipped the id \"%s\", %s$cause%s", $outcome[1][0]);
	}

	#[DataProvider('setUps')]
	public function testReleaseAndFailInTheCallback(string $kind, string $queue, bool $isFenced): void
	{
		$this->prepare($kind, $queue);
		$once = $isFenced ? Fenced::once(...) : Once::run(...);
		$releases = static fn ($job) => $once("\xff\0", static fn () => $job->release());
		$this->assertFailsWith('called release() in the callback', 2, $this->work($releases, $isFenced));
		$fails = static fn ($job) => $once('2', static fn () => [self::write(), $job->fail('declined')]);
		$this->assertSame([1, ['declined']], $this->work($fails, $isFenced));
		$this->assertFailsWith('called fail() in the callback', 1, $this->work($fails, $isFenced));
		$this->assertSame(1, $this->database->committed());

		$outside = static function ($job) use ($once): void {
			if ($job->attempts() === 1) {
				$job->release();
			}
			$once('3', self::write(...));
		};
		$this->assertSame([[2, []], 2], [$this->work($outside, $isFenced), $this->database->committed()]);
	}

	#[DataProvider('setUps')]
	public function testAReleaseAfterAWriteFailsTheRetry(string $kind, string $queue, bool $isFenced): void
	{
		$this->prepare($kind, $queue);
		$once = $isFenced ? Fenced::once(...) : Once::run(...);
		$callbacks = [
			static fn ($job) => [self::write(), $job->release()],
			static fn ($job) => [$job->release(), DB::transaction(self::write(...))],
			static fn ($job) => [$once('inner', self::write(...)), $job->release()],
			static fn ($job) => [DB::getPdo()->exec('UPDATE counters SET n = n + 1 WHERE id = 1'), $job->release()],
			static fn ($job) => [self::write(), self::writeAndRollBack(), $job->release()],
			static fn ($job) => [DB::table('notes')->insertGetId(['body' => 'started']), $job->release()],
			static fn ($job) => [Queue::connection('database')->pushOn('exports', 'Export'), $job->release()],
		];
		foreach ($callbacks as $id => $callback) {
			$polls = static fn ($job) => $once("$id", static fn () => $callback($job));
			$this->assertFailsWith('called release()', 2, $this->work($polls, $isFenced));
		}
		$this->assertCount(count($callbacks), preg_grep('/so the job stops here/', (array) $this->reports));
		$this->assertSame(5, $this->database->committed());
	}

	/** Versions 1.5 to 1.9 stored this flag after a write and a release(), and promised that it fails no later call. */
	public function testTheFlagOfAnEarlierVersionIsOnlyReported(): void
	{
		$this->prepare('sqlite', 'redis');
		Once::run('page', self::write(...));
		DB::table('redislock_fences')->where('checks', '>', 1000)->update(['checks' => -4]);
		$inPages = static fn () => [Fenced::once('page', self::write(...)), Fenced::once('next', self::write(...))];
		$this->assertSame([[1, []], 2], [$this->work($inPages), $this->database->committed()]);
		$this->assertStringContainsString('stopped halfway', $this->reports[0]->getMessage());
	}

	public function testTheChainOfAJobThatGivesUpStops(): void
	{
		$this->prepare('sqlite', 'database');
		$polls = static fn ($job) => Fenced::once('id', static fn () => [self::write(), $job->release()]);
		Bus::chain([new ScriptedJob($polls, [Fenced::writes('a')]), new ScriptedJob(self::write(...), [])])->dispatch();
		Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0, '--tries' => 5, '--memory' => 9999]);
		$this->assertSame([1, 1], [$this->database->committed(), DB::table('failed_jobs')->count()]);
	}

	#[DataProvider('setUps')]
	public function testAReleaseFailsIfNoWriteStandsOrWorkIsLost(string $kind, string $queue, bool $isFenced): void
	{
		$this->prepare($kind, $queue);
		$once = $isFenced ? Fenced::once(...) : Once::run(...);
		Once::run('inner', self::write(...));
		$steps = [
			static fn () => DB::table('counters')->lockForUpdate()->get(),
			static fn () => DB::table('counters')->where('id', 99)->increment('n'),
			static fn () => Cache::store('database')->put('hits', 1),
			static fn () => $once('inner', self::write(...)),
			self::writeAndRollBack(...),
		];
		foreach ($steps as $id => $step) {
			$givesUp = static fn ($job) => [self::write(), $once("$id", static fn () => [$step(), $job->release()])];
			$this->assertFailsWith('called release()', 2, $this->work($givesUp, $isFenced));
		}
		$lose = static fn () => [self::write(), DB::afterCommit(static fn () => throw new DomainException())];
		$loses = static fn ($job) => $once('lost', static fn () => [$lose(), $job->release()]);
		$this->assertFailsWith('called release()', 2, $this->work($loses, $isFenced));
	}

	#[DataProvider('setUps')]
	public function testAfterCommitWorkThatThrows(string $kind, string $queue, bool $isFenced): void
	{
		$this->prepare($kind, $queue);
		$once = $isFenced ? Fenced::once(...) : Once::run(...);
		$throw = static fn () => throw new DomainException();
		$lose = static fn () => [self::write(), DB::afterCommit($throw)];
		$follow = static fn () => [self::write(), DB::afterCommit(static fn () => null)];
		$unfinished = [
			static fn () => $once('plain', $lose),
			static fn () => $once('in a savepoint', static fn () => DB::transaction($lose)),
			static fn () => DB::transaction(static fn () => $once('in a transaction', $lose)),
			static fn () => $once('outer', static fn () => $once('inner', $lose)),
			static fn ($job) => DB::transaction(static fn () => [
				DB::transaction(static fn () => $job->attempts() === 1 ? DB::afterCommit($throw) : null),
				$once('behind work that throws', $follow),
			]),
		];
		foreach ($unfinished as $handle) {
			$this->assertFailsWith('its after-commit work threw', 2, $this->work($handle, $isFenced));
		}
		$this->assertSame(5, $this->database->committed());

		// Each of these fails in its first attempt, and loses none of the callback's work.
		$finished = [
			static fn ($fail) => [$once('1', $follow), $fail()],
			static fn ($fail) => DB::transaction(static fn () => [$once('2', $follow), $fail()]),
			static fn ($fail) => DB::transaction(static fn () => [$once('3', $follow), DB::afterCommit($fail)]),
			static fn ($fail) => DB::transaction(static fn () => [
				DB::transaction(static fn () => DB::afterCommit($fail)),
				$once('4', self::write(...)),
			]),
			static fn ($fail) => [DB::transaction(static fn () => $once('5', static fn () => [
				DB::afterCommit(static fn () => dispatch_sync(new ScriptedJob(static fn () => null, []))),
				self::write(),
			])), $fail()],
		];
		foreach ($finished as $number => $handle) {
			$failsOnce = static fn ($job) => $handle(static fn () => $job->attempts() === 1 ? $throw() : null);
			$this->assertSame([2, []], $this->work($failsOnce, $isFenced), "no. $number");
		}
		$this->assertSame(10, $this->database->committed());
	}

	public function testOutsideOfAJob(): void
	{
		$this->useDatabase('sqlite');
		$lose = static fn () => DB::afterCommit(static fn () => throw new DomainException());
		$nested = static fn () => DB::transaction(static fn () => Once::run('1', $lose));
		$this->assertThrows($nested, DomainException::class);
		$this->app->terminate();
		Event::listen(TransactionCommitted::class, static fn () => throw new DomainException());
		$this->assertThrows(static fn () => Once::run('2', self::write(...)), DomainException::class);
		Event::forget(TransactionCommitted::class);
		foreach (['1', '2'] as $id) {
			$this->assertThrows(fn () => Once::run($id, $this->fail(...)), LogicException::class, 'after-commit work');
		}
	}

	public function testTheNextTestDoesNotSettleARolledBackCall(): void
	{
		$this->useDatabase('sqlite');
		DB::beginTransaction();
		Once::run('1', static fn () => DB::afterCommit(static fn () => null));
		DB::rollBack();
		DB::disconnect();
		$this->app->flush();
		$this->refreshApplication();
		$reports = $this->collectReports();
		$this->app->terminate();
		$this->assertCount(0, $reports);
	}

	/** A job whose end was faked would be taken for the running one, and its release() for that of the callback. */
	public function testAJobOfAnEarlierTestFlagsNoId(): void
	{
		Event::fake([JobProcessed::class]);
		$earlier = $this->runSynchronously(static fn (ScriptedJob $job) => $job->job, []);
		$this->refreshApplication();
		$this->prepare('sqlite', 'database');
		$this->assertTrue(Once::run('1', static fn () => $earlier->release()));
		$this->assertNull(Once::run('1', $this->fail(...)));
	}

	public function testATransactionThatTheQueuesListenersPutAroundTheJob(): void
	{
		$this->prepare('sqlite', 'redis');
		Queue::before(static fn () => DB::beginTransaction());
		Queue::after(static fn () => DB::commit());
		Queue::exceptionOccurred(static fn () => DB::rollBack());
		$mail = static fn () => DB::afterCommit(static fn () => throw new DomainException('The mail server is down'));
		$this->work(static fn () => Once::run('1', $mail), false);
		Artisan::call('redislock:once', ['id' => '1']);
		$this->assertStringContainsString('It is flagged as unfinished', Artisan::output());
	}

	public function testALossAfterTheCommitLeavesNoMark(): void
	{
		$this->useDatabase('sqlite');
		Event::listen(TransactionCommitted::class, static fn () => throw new LostException());
		$this->assertThrows(static fn () => Once::run('id', self::write(...)), LostException::class);
		Event::forget(TransactionCommitted::class);
		$this->assertNull(Once::run('id', $this->fail(...)));
	}

	public function testEveryCallOfAFencedJobCounts(): void
	{
		$this->prepare('sqlite', 'redis');
		$log = new LogLines();
		$lose = static fn () =>
			Fenced::once('lost', static fn () => DB::afterCommit(static fn () => throw new DomainException()));
		$followUp = fn () => $this->runSynchronously(static fn () => Once::run('next', self::write(...)), []);
		$skips = static fn () => [$lose(), Fenced::once('last', self::write(...)), $followUp()];
		$this->assertFailsWith('after-commit work', 2, $this->work($skips));
		$this->assertSame(2, $this->database->committed());
		$this->assertCount(1, preg_grep('/^warning lost: .*its after-commit work threw/', $log->take()));
		$triesAgain = static fn ($job) => [$skips(), $job->attempts() === 1 ? $job->release() : null];
		$this->assertFailsWith('after-commit work', 2, $this->work($triesAgain));

		$before = count($this->reports);
		$this->assertSame([1, []], $this->work(static fn ($job) => [$lose(), $job->delete()]));
		$this->assertCount($before + 1, $this->reports);
	}

	public function testTheFailureIsRecorded(): void
	{
		$this->prepare('pgsql', 'database');
		$releases = static fn ($job) => Fenced::once("\xff\0", static fn () => $job->release());
		dispatch(new ScriptedJob($releases, [Fenced::writes('a')]));
		Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0, '--tries' => 5, '--memory' => 9999]);
		$this->assertCount(1, $failed = $this->column('SELECT exception FROM failed_jobs'));
		$this->assertStringContainsString('throw an exception to roll back', $failed[0]);
	}

	/** The callback swallows a deadlock in a savepoint, which has ended its caller's transaction too. */
	#[TestWith([true], 'mysql, fenced')]
	#[TestWith([false], 'mysql, without a lock')]
	public function testTheNextJobHasTransactionsAfterASwallowedDeadlock(bool $isFenced): void
	{
		$this->prepare('mysql', 'redis');
		$once = $isFenced ? Fenced::once(...) : Once::run(...);
		$deadlock = static function (): void {
			DB::unprepared('ROLLBACK');
			throw new PDOException('Deadlock found when trying to get lock');
		};
		$done = 0;
		$work = static function (ScriptedJob $job) use ($deadlock, &$done): void {
			self::write();
			DB::afterCommit(static function () use (&$done): void {
				$done++;
			});
			if ($job->attempts() === 1) {
				rescue(static fn () => DB::transaction($deadlock), report: false);
			}
		};
		$handle = static fn ($job) => DB::transaction(static fn () => $once('id', static fn () => $work($job)));
		$this->assertSame([[2, []], 1, 1], [$this->work($handle, $isFenced), $this->database->committed(), $done]);
	}
}
