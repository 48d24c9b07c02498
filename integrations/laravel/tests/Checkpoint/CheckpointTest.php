<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Checkpoint;

use App\Events\StockChanged;
use App\Jobs\FencedJob;
use App\Jobs\FreeJob;
use App\Jobs\UniqueJob;
use Closure;
use Illuminate\Database\Events\QueryExecuted;
use Illuminate\Database\Events\TransactionRolledBack;
use Illuminate\Notifications\AnonymousNotifiable;
use Illuminate\Notifications\Notification;
use Illuminate\Queue\Events\JobQueueing;
use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Http;
use Illuminate\Support\Facades\Mail;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RedisLock\LostException;

/** Where a job that has lost its lock stops, and where it must not. Nothing interrupts in the test's own process. */
final class CheckpointTest extends QueueTestCase
{
	private FencedJob $job;

	protected function setUp(): void
	{
		parent::setUp();
		DB::statement('CREATE TABLE notes (note text)');
		$this->job = new FencedJob('a');
	}

	public function testNothingHappensAfterTheLoss(): void
	{
		Http::fake();
		Cache::put('kept', 'yes');
		$notification = new class extends Notification {
			public function via(): array
			{
				return ['mail'];
			}
		};
		$operations = [
			'query' => fn () => self::note('late'),
			'new connection' => fn () => DB::connection('sqlite')->select('SELECT 1'),
			'reconnected' => fn () => DB::reconnect()->select('SELECT 1'),
			'get' => fn () => Cache::store('array')->get('a'),
			'many' => fn () => Cache::store('array')->many(['a']),
			'put' => fn () => Cache::put('a', 1, 100),
			'putMany' => fn () => Cache::putMany(['a' => 1], 100),
			'tagged' => fn () => Cache::tags('x')->get('a'),
			'add' => fn () => Cache::add('a', 1, 100),
			'increment' => fn () => Cache::increment('a'),
			'decrement' => fn () => Cache::decrement('a'),
			'forget' => fn () => Cache::forget('kept'),
			'lock' => fn () => Cache::lock('other')->get(),
			'lock around a closure' => fn () => Cache::lock('other', 100)->get(fn () => null),
			'HTTP' => fn () => Http::get('http://127.0.0.1:1/'),
			'mail' => fn () => Mail::raw('text', fn ($mail) => $mail->to('a@example.test')),
			'notification' => fn () => (new AnonymousNotifiable())->notify($notification),
			'dispatch' => fn () => dispatch(new FreeJob('b')),
			'unique' => fn () => dispatch(new UniqueJob('b')),
			'sync' => fn () => dispatch_sync(new FreeJob('b')),
			'bulk' => fn () => Queue::bulk([new FreeJob('b')]),
			'broadcast' => fn () => broadcast(new StockChanged()),
			'fence' => fn () => $this->job->fence(),
			'fencedTransaction' => fn () => $this->job->fencedTransaction(fn () => null),
			'explicit' => Fenced::checkpoint(...),
		];
		foreach ($operations as $name => $operation) {
			$this->assertStopsAt($operation, $name);
		}
		$this->assertSame([[], 0], [self::notes(), $this->jobsInQueue()]);
		$this->assertSame([null, 'yes'], [Cache::get('a'), Cache::get('kept')]);
		$this->assertCount(0, Mail::getSymfonyTransport()->messages());
		$this->assertFree(self::uniqueName(new UniqueJob('b')));
		$this->assertNothingSaid();
	}

	#[Group('since-12')]
	public function testFailoverDriversDoNotTakeALossForAnOutage(): void
	{
		config(['cache.stores.failover' => ['driver' => 'failover', 'stores' => ['redislock', 'array']]]);
		$this->assertStopsAt(fn () => Cache::store('failover')->increment('a'));
		$this->assertNull(Cache::store('array')->get('a'));
	}

	#[DataProvider('clients')]
	public function testRedisCommands(string $client): void
	{
		$this->useClient($client);
		Redis::rpush("$this->id:list", 'item');
		$this->assertStopsAt(function () use (&$replies) {
			$replies = [Redis::lpop("$this->id:list"), (bool) Redis::set("$this->id:lock", 'me', 'EX', 100, 'NX')];
			Redis::get('a');
		});
		$this->assertSame(['item', true], $replies);

		$this->assertStopsAt(function () {
			Redis::multi();
			Redis::set("$this->id:lock", 'changed');
			self::note('late');
		});
		$this->assertSame('me', Redis::get("$this->id:lock"));
		$this->assertStopsAt(fn () => Redis::pipeline(fn () => self::note('late')));
		$this->assertSame('me', Redis::get("$this->id:lock"));
	}

	public function testCleanupCanUseTheDatabaseAndTheQueue(): void
	{
		$this->assertStopsAt(function () {
			new class {
				public function __destruct()
				{
					DB::table('notes')->insert(['note' => 'destructor']);
				}
			};
			try {
				DB::transaction(fn () => self::note('late'));
			} catch (LostException $lost) {
				self::note('catch');
				dispatch(new FreeJob('b'));
				throw $lost;
			} finally {
				self::note('finally');
			}
		});
		$this->assertSame([['catch', 'destructor', 'finally'], 1], [self::notes(), $this->jobsInQueue()]);
	}

	public function testOnlyTheTransactionsOfTheJobAreRolledBack(): void
	{
		DB::beginTransaction();
		self::note('caller');
		$this->assertSame('stopped', $this->fenced(function () {
			DB::beginTransaction();
			self::note('job');
			$this->lose();
			self::note('late');
		}));
		DB::commit();
		$this->assertSame([0, ['caller']], [DB::transactionLevel(), self::notes()]);
	}

	public function testNoCommitAfterALoss(): void
	{
		$manual = fn ($work) => [DB::beginTransaction(), $work(), DB::commit()];
		$inFinally = function ($work) {
			try {
				DB::beginTransaction();
				DB::transaction($work);
			} finally {
				DB::commit();
			}
		};
		$complete = fn () => [self::note('all'), DB::afterCommit(fn () => self::note('after')), $this->lose()];
		$cases = [
			fn () => DB::transaction($this->writeHalf(...), 3),
			fn () => DB::transaction($complete),
			fn () => $manual($this->writeHalf(...)),
			fn () => $manual($complete),
			fn () => $inFinally($this->writeHalf(...)),
			fn () => $inFinally(fn () => [$this->lose(), self::note('late')]),
		];
		foreach ($cases as $case) {
			$this->assertSame('stopped', $this->fenced(function () use ($case) {
				try {
					$case();
				} catch (LostException) {
					$this->assertSame([0, false], [DB::transactionLevel(), DB::getPdo()->inTransaction()]);
					DB::transaction(fn () => self::note('cleanup'));
				}
			}));
		}
		$this->assertSame(array_fill(0, count($cases), 'cleanup'), self::notes());
	}

	public function testACallerCannotCommitHalfOfASynchronousJob(): void
	{
		DB::beginTransaction();
		$this->fenced(fn () => DB::transaction($this->writeHalf(...)));
		$this->assertInstanceOf(LostException::class, rescue(fn () => DB::commit(), fn ($lost) => $lost, false));
		DB::transaction(fn () => self::note('next'));
		$this->assertSame(['next'], self::notes());
	}

	#[TestWith(['release', 'database', [null], []])]
	#[TestWith(['delete', 'database', [], []])]
	#[TestWith(['fail', 'database', [], ['failed']])]
	#[TestWith(['fail', 'redis', [], ['failed']])]
	public function testTheRollbackKeepsTheJobsDecision(string $method, string $queue, array $jobs, array $notes): void
	{
		$this->useQueue($queue);
		dispatch(new FreeJob('b'));
		$this->job->job = Queue::pop();
		Queue::failing(fn () => self::note('failed'));
		$this->assertSame('done', $this->decideAfterLoss($method));
		$this->assertSame([$jobs, $notes], [DB::table('jobs')->pluck('reserved_at')->all(), self::notes()]);
		$this->assertSame([0, false], [DB::transactionLevel(), DB::getPdo()->inTransaction()]);
	}

	#[TestWith(['release', [null, null]])]
	#[TestWith(['delete', []])]
	public function testAQueryOfARollbackListenerDoesNotUndoTheNextJobsDecision(string $method, array $jobs): void
	{
		$this->useQueue('database');
		Event::listen(TransactionRolledBack::class, static fn () => DB::select('SELECT 1'));
		array_map(dispatch(...), [new FreeJob('b'), new FreeJob('c')]);
		foreach ([Queue::pop(), Queue::pop()] as $queued) {
			$this->job->job = $queued;
			$this->assertSame('done', $this->decideAfterLoss($method));
		}
		$this->assertSame([$jobs, []], [DB::table('jobs')->pluck('reserved_at')->all(), self::notes()]);
	}

	#[TestWith(['release', TransactionRolledBack::class, [null]])]
	#[TestWith(['delete', TransactionRolledBack::class, []])]
	#[TestWith(['release', QueryExecuted::class, [null]])]
	#[TestWith(['delete', QueryExecuted::class, []])]
	public function testAListenerOnASecondConnectionKeepsTheDecision(string $method, string $event, array $jobs): void
	{
		$this->useQueue('database');
		dispatch(new FreeJob('b'));
		$this->job->job = Queue::pop();
		config(['database.connections.second' => DB::getConfig(), 'database.connections.second.name' => 'second']);
		$second = DB::connection('second');
		$reads = 0;
		Event::listen($event, function (object $event) use ($second, &$reads): void {
			if ($event->connection !== $second) {
				$this->assertLessThan(100, ++$reads);
				$second->select('SELECT 1');
				if ($event instanceof TransactionRolledBack) {
					DB::select('SELECT 1');
				}
			}
		});
		$this->assertSame('done', $this->fenced(function () use ($second, $method) {
			try {
				DB::beginTransaction();
				$second->beginTransaction();
				$second->table('notes')->insert(['note' => 'early']);
				$this->writeHalf();
				self::note('late');
			} catch (LostException) {
				$this->job->$method();
				self::note('still in the transaction');
				$second->table('notes')->insert(['note' => 'still in the second']);
			}
		}));
		$this->assertSame([$jobs, []], [DB::table('jobs')->pluck('reserved_at')->all(), self::notes()]);
		$this->assertSame([0, 0], [DB::transactionLevel(), $second->transactionLevel()]);
	}

	public function testAJobThatHasDeletedItselfCommitsCompleteWork(): void
	{
		$this->job->job = new FakeJob();
		$this->fenced(fn () => DB::transaction(fn () => [self::note('all'), $this->lose(), $this->job->delete()]));
		$this->assertSame(['all'], self::notes());
	}

	public function testCommittedDataKeepsItsAfterCommitWork(): void
	{
		$this->useQueue('database');
		$this->assertSame('done', $this->fenced(fn () => DB::transaction(function () {
			DB::afterCommit(fn () => $this->lose());
			dispatch(new FreeJob('b'))->afterCommit();
			DB::afterCommit(fn () => DB::transaction(fn () => self::note('committed')));
		})));
		$this->assertSame([['committed'], 1], [self::notes(), $this->jobsInQueue()]);
	}

	public function testAUniqueJobThatHasItsLockIsQueued(): void
	{
		$this->useQueue('database');
		Event::listen(JobQueueing::class, fn () => $this->lose());
		$this->fenced(fn () => dispatch(new UniqueJob('b')));
		$this->assertSame(1, $this->jobsInQueue());
	}

	public function testATransactionThatAnEarlierTestLeftOpenSuspendsNoCheckpoint(): void
	{
		$this->useQueue('database');
		$earlier = DB::connection('sqlite');
		$earlier->beginTransaction();
		$this->fenced(fn () => dispatch(new UniqueJob('b')));
		$this->refreshApplication();
		$this->assertSame('stopped', $this->fenced(fn () => [$this->lose(), self::note('late')]));
	}

	public function testAJobThatSwallowsTheExceptionFailsUnlessItDecidesItself(): void
	{
		$this->job->job = new FakeJob();
		$import = function () {
			$this->lose();
			foreach (['one', 'two'] as $row) {
				rescue(fn () => self::note($row), report: false);
			}
		};
		$this->assertSame('stopped', $this->fenced($import));
		$this->assertSame('done', $this->fenced(fn () => [$import(), $this->job->release()]));
		$this->assertSame([], self::notes());
	}

	public function testAJobCanRecordItsOwnFailure(): void
	{
		$this->useQueue('database');
		dispatch(new FreeJob('b'));
		$queued = Queue::pop();
		Queue::failing(fn () => self::note('failed'));
		$this->fenced(fn () => [$this->lose(), $queued->fail()]);
		$this->assertSame([['failed'], 0], [self::notes(), $this->jobsInQueue()]);
	}

	public function testNestedJobs(): void
	{
		$inner = fn (string $lost) => $this->fenced(fn () => [$this->lose($lost), self::note('inner')], 'b');
		$this->assertSame('done', $this->fenced(fn () => self::note($inner('b'))));
		$this->assertSame('stopped', $this->fenced(fn () => self::note($inner('a'))));
		$this->assertSame(['stopped'], self::notes());
		$this->assertFree('b');
	}

	public function testALostPermit(): void
	{
		$this->expectException(LostException::class);
		(new Fenced('a'))->atMost(2)->handle($this->job, function () {
			$this->store()->client()->forceRelease('a:semaphore');
			$this->job->renewFence();
			self::note('late');
		});
	}

	private function assertStopsAt(Closure $operation, string $name = ''): void
	{
		$this->assertSame('stopped', $this->fenced(function () use ($operation, $name) {
			$this->lose();
			$operation();
			$this->fail("the job went on: $name");
		}));
	}

	private function fenced(Closure $work, string $name = 'a'): string
	{
		try {
			(new Fenced($name))->interruptAfter(0)->handle($this->job, function () use ($work) {
				$work();
			});
			return 'done';
		} catch (LostException) {
			return 'stopped';
		}
	}

	/** The job loses its lock inside a transaction, calls release(), delete() or fail(), and writes again. */
	private function decideAfterLoss(string $method): string
	{
		return $this->fenced(function () use ($method) {
			try {
				DB::beginTransaction();
				$this->writeHalf();
				self::note('late');
			} catch (LostException) {
				$this->job->$method();
				self::note('still in the transaction');
			}
		});
	}

	private function writeHalf(): void
	{
		self::note('first half');
		$this->lose();
		rescue(fn () => self::note('second half'), report: false);
	}

	private function lose(string $name = 'a'): void
	{
		$this->store()->client()->forceRelease($name);
		$this->assertFalse($this->job->renewFence(name: $name));
	}

	private static function note(string $note): void
	{
		DB::table('notes')->insert(['note' => $note]);
	}

	private static function notes(): array
	{
		return DB::table('notes')->orderBy('note')->pluck('note')->all();
	}
}
