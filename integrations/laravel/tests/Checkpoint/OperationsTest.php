<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Checkpoint;

use App\Jobs\FencedJob;
use App\Jobs\FreeJob;
use App\Jobs\UniqueJob;
use Closure;
use Illuminate\Bus\UniqueLock;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\BelongsToMany;
use Illuminate\Database\Migrations\Migration;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Foundation\Bootstrap\LoadConfiguration;
use Illuminate\Notifications\AnonymousNotifiable;
use Illuminate\Notifications\ChannelManager;
use Illuminate\Notifications\Events\NotificationFailed;
use Illuminate\Notifications\Messages\MailMessage;
use Illuminate\Notifications\Notification;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Mail;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\RateLimiter;
use Illuminate\Support\Facades\Redis;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Locking\GuardedRun;
use RedisLock\Laravel\Locking\Work;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RedisLock\LostException;
use stdClass;

/** The lock is lost at each hook in turn of Laravel's operations with several steps. None is left half done. */
final class OperationsTest extends QueueTestCase
{
	protected const USES_MYSQL = true;

	#[TestWith(['redis', 'phpredis'])]
	#[TestWith(['redis', 'predis'])]
	#[TestWith(['database', 'predis'])]
	public function testDispatches(string $queue, string $client): void
	{
		$this->useClient($client);
		$this->useQueue($queue);
		config(['queue.batching.database' => 'pgsql']);
		DB::statement('CREATE TABLE job_batches (id text, name text, total_jobs int, pending_jobs int, failed_jobs int,
			failed_job_ids text, options text, cancelled_at int, created_at int, finished_at int)');
		// The application's own code reaches checkpoints in the middle of these operations too.
		Event::listen(JobQueued::class, fn () => DB::select('SELECT 1'));
		Queue::createPayloadUsing(fn () => ['tenant' => DB::scalar('SELECT 1')]);
		$jobs = fn () => array_fill(0, 3, self::emptyJob());
		$queued = fn () => Queue::clear($this->id);
		$batch = fn () => [
			$queued(),
			(int) DB::table('job_batches')->sum('pending_jobs'),
			DB::table('job_batches')->delete(),
		];
		$unique = fn () => [$queued(), $this->redis()->del($this->key(self::uniqueName(new UniqueJob('b'))))];

		$this->loseAtEachHook(fn () => Bus::batch($jobs())->dispatch()->add($jobs()), $batch, [[6, 6, 1]]);
		$this->loseAtEachHook(fn () => Bus::chain($jobs())->dispatch(), $queued, [0, 1]);
		$this->loseAtEachHook(fn () => Queue::bulk([new FreeJob('b'), new FreeJob('c')]), $queued, [0, 2]);
		$this->loseAtEachHook(fn () => dispatch(new UniqueJob('b')), $unique, [[0, 0], [1, 1]]);

		// A rollback undoes only what is in the database.
		$inTransaction = fn (Closure $dispatch) => fn () => DB::transaction(function () use ($dispatch): void {
			$dispatch();
			DB::select('SELECT 1');
		});
		$batches = $queue === 'redis' ? [[3, 3, 1]] : [[0, 0, 0], [3, 3, 1]];
		$this->loseAtEachHook($inTransaction(fn () => Bus::batch($jobs())->dispatch()), $batch, $batches);
		$this->loseAtEachHook($inTransaction(fn () => dispatch(new UniqueJob('b'))), $unique, [[0, 0], [1, 1]]);
		$next = fn () => [DB::select('SELECT 1'), $this->fail('the next transaction was not stopped')];
		$this->assertFalse($this->attempt(fn () => DB::transaction($next), 0));
	}

	public function testANotificationStopsBetweenItsChannels(): void
	{
		$notification = new class extends Notification {
			public function via(): array
			{
				return ['mail', 'mail'];
			}

			public function toMail(): MailMessage
			{
				return (new MailMessage())->view(['raw' => DB::scalar("SELECT 'text'")]);
			}
		};
		Event::listen(NotificationFailed::class, fn () => $this->fail('a channel was stopped'));
		$this->loseAtEachHook(
			fn () => (new AnonymousNotifiable())->route('mail', 'a@example.test')->notify($notification),
			fn () => Mail::getSymfonyTransport()->messages()->splice(0)->count(),
			[0, 1, 2],
		);
	}

	/** A retry finds the row written, so it would neither touch the owners nor tell the observers. */
	public function testEloquentFinishesAWriteThatItHasBegun(): void
	{
		DB::statement('CREATE TABLE posts (id int, created_at timestamp, updated_at timestamp)');
		DB::statement('CREATE TABLE links (source int, target int)');
		$post = new class extends Model {
			public $incrementing = false;
			protected $table = 'posts';
			protected $guarded = [];
			protected $touches = ['links'];

			public function links(): BelongsToMany
			{
				return $this->belongsToMany(self::class, 'links', 'source', 'target', relation: 'links');
			}
		};
		$post::created(fn () => dispatch(new FreeJob('b')));
		$post::deleted(fn () => dispatch(new FreeJob('b')));
		$take = function (): array {
			$ids = DB::table('posts')->orderBy('id');
			$state = [
				$ids->count(),
				DB::table('links')->orderBy('target')->pluck('target')->all(),
				$ids->whereNotNull('updated_at')->pluck('id')->all(),
				Queue::clear($this->id),
			];
			DB::unprepared('TRUNCATE posts, links; INSERT INTO posts VALUES (1), (2), (3);
				INSERT INTO links VALUES (1, 2), (4, 2)');
			return $state;
		};
		$take();
		$links = fn () => $post::find(1)->links();
		$before = [3, [2, 2], [], 0];

		$this->loseAtEachHook(fn () => $post::create(['id' => 4]), $take, [$before, [4, [2, 2], [2, 4], 1]]);
		$this->loseAtEachHook(fn () => $post::find(3)->delete(), $take, [$before, [2, [2, 2], [], 1]]);
		$this->loseAtEachHook(fn () => $links()->attach(3), $take, [$before, [3, [2, 2, 3], [2, 3], 0]]);
		$this->loseAtEachHook(fn () => $links()->sync([3]), $take, [$before, [3, [2, 3], [3], 0]]);
		$this->loseAtEachHook(fn () => $links()->toggle([2, 3]), $take, [$before, [3, [2, 3], [3], 0]]);
	}

	#[Group('since-12')]
	public function testAUniqueListenerThatHasItsLockIsQueued(): void
	{
		// PHP names an anonymous class after its parent or interface, and this one must not pass for Laravel's.
		$listener = new class extends stdClass implements ShouldQueue, ShouldBeUnique {
			public function viaQueue(): ?string
			{
				return DB::scalar('SELECT NULL');
			}

			public function handle(): void
			{
			}
		};
		// Laravel would take the "@" in the name of an anonymous class for the start of a method's name.
		class_alias($listener::class, 'UniqueListener');
		Event::listen('placed', 'UniqueListener');
		$key = $this->key(UniqueLock::getKey(new CallQueuedListener('UniqueListener', 'handle', [])));
		$take = fn () => [Queue::clear($this->id), $this->redis()->del($key)];
		$this->loseAtEachHook(fn () => event('placed'), $take, [[1, 1]]);
	}

	public function testAChannelOfTheApplicationFinishes(): void
	{
		$sent = collect();
		$channel = new class ($sent) {
			public function __construct(private readonly object $sent)
			{
			}

			public function send(): void
			{
				$this->sent->push(DB::scalar('SELECT 1'));
			}
		};
		$channels = app(ChannelManager::class);
		$channels->extend('own', fn () => $channel);
		Event::listen(NotificationFailed::class, fn () => $this->fail('a channel was stopped'));
		$this->loseAtEachHook(
			fn () => $channels->sendNow(new AnonymousNotifiable(), new Notification(), ['own', 'own']),
			fn () => $sent->splice(0)->count(),
			[0, 1, 2],
		);
	}

	public function testAConnectionGetsItsSettingsBack(): void
	{
		$db = DB::connection();
		$db->setTablePrefix('app_')->disableQueryLog();
		$query = fn () => $db->select('SELECT 1');
		$settings = fn () => [$db->pretending(), $db->logging(), $db->getTablePrefix()];
		$before = $settings();
		$this->loseAtEachHook(fn () => $db->pretend($query), $settings, [$before]);
		$this->loseAtEachHook(fn () => $db->withoutTablePrefix($query), $settings, [$before]);
	}

	public function testARateLimiterCountsEveryCall(): void
	{
		$calls = collect();
		$this->loseAtEachHook(
			fn () => RateLimiter::attempt('api', 5, fn () => $calls->push(1), 600),
			fn () => [$calls->splice(0)->count(), (int) Cache::pull('api'), Cache::forget('api:timer')],
			[[0, 0, false], [1, 1, true]],
		);
	}

	public function testALockOfAnotherDriverIsReleased(): void
	{
		DB::statement('CREATE TABLE cache_locks (key text PRIMARY KEY, owner text, expiration integer)');
		config(['cache.stores.db' => ['driver' => 'database', 'table' => 'cache', 'lock_lottery' => [1, 1]]]);
		$lock = Cache::store('db')->lock('inner', 600);
		$this->loseAtEachHook(fn () => [$lock->get(), $lock->release()], DB::table('cache_locks')->count(...), [0]);
	}

	public function testAPipelineIsClosedBeforeTheCatchBlockRuns(): void
	{
		$this->useClient('phpredis');
		$write = fn ($redis) => [$redis->incr($this->id), DB::select('SELECT 1'), $redis->incr($this->id)];
		$count = fn () => (int) Redis::getset($this->id, 0);
		$this->loseAtEachHook(fn () => Redis::pipeline($write), $count, [0, 2]);
		$this->loseAtEachHook(fn () => Redis::transaction($write), $count, [2]);
	}

	#[Group('since-13')]
	public function testAnAtomicPipelineFinishesAsATransactionDoes(): void
	{
		$this->useClient('phpredis');
		$write = fn ($redis) => [$redis->set($this->id, 1), DB::select('SELECT 1'), $redis->set($this->id, 2)];
		$count = fn () => (int) Redis::getset($this->id, 0);
		$this->loseAtEachHook(fn () => Redis::idempotentPipeline($write, atomic: true), $count, [2]);
	}

	#[Group('since-12')]
	public function testTheFailoverQueueDoesNotTakeALossForAnOutage(): void
	{
		config(['queue.connections.failover' => ['driver' => 'failover', 'connections' => ['redis', 'null']]]);
		$returned = collect();
		$this->loseAtEachHook(
			fn () => $returned->push(Queue::connection('failover')->push(new FreeJob('b'))),
			fn () => [$returned->splice(0)->count(), Queue::clear($this->id)],
			[[0, 0], [1, 1]],
		);
	}

	public function testTheApplicationsCallbacksAreStopped(): void
	{
		$query = static fn () => DB::select('SELECT 1');
		Artisan::command('test:query', fn () => DB::select('SELECT 1') ? 0 : 1);
		$callers = [
			fn () => collect([1])->lazy()->each($query),
			fn () => Cache::remember(uniqid(), 60, $query),
			fn () => Cache::lock('inner', 600)->block(0, $query),
			fn () => Redis::throttle($this->id)->allow(100)->every(60)->then($query),
			fn () => dispatch($query)->onConnection('sync'),
			fn () => Artisan::call('test:query'),
			// PHP names a class of Laravel's for both, as it does for a closure in a file that Laravel has included.
			Closure::bind(static fn () => DB::select('SELECT 1'), null, LoadConfiguration::class),
			fn () => (new class extends Migration {
				public function up(): void
				{
					DB::select('SELECT 1');
				}
			})->up(),
		];
		foreach ($callers as $caller) {
			DB::enableQueryLog();
			$queries = fn () => tap(count(DB::getQueryLog()), fn () => DB::flushQueryLog());
			$this->loseAtEachHook($caller, $queries, [0, 1]);
		}
	}

	public function testTheNextJobGetsFreshConnections(): void
	{
		$sqlite = DB::connection('sqlite');
		$sqlite->statement('CREATE TABLE kept (id int)');
		$mysql = DB::connection('mysql');
		$mysql->beginTransaction();
		$mysql->statement('SET @caller = 1');
		$this->assertFalse($this->attempt(fn () => DB::statement("SET application_name = 'stopped'"), 1));
		$this->assertSame('stopped', DB::scalar('SHOW application_name'), 'a caller keeps its session');

		dispatch(static fn () => Cache::put('seen', [DB::scalar('SHOW application_name')]));
		Artisan::call('queue:work --once');

		$this->assertSame([''], Cache::get('seen'));
		$this->assertSame([0, 1], [$sqlite->table('kept')->count(), $mysql->scalar('SELECT @caller')]);
		$mysql->rollBack();
	}

	public function testAnInterruptionLeavesNoOtherLockTaken(): void
	{
		$client = $this->store()->client();
		for ($round = $interrupted = 0; $round < 100; $round++) {
			$lock = $client->lock("job $round", 0.03, renewFor: 600.0);
			rescue(fn () => $lock->synchronized(function () use ($client, $lock) {
				for ($client->forceRelease($lock->name);;) {
					Cache::lock('inner', 600)->get(fn () => null);
				}
			}, grace: 0.0), report: false);
			$interrupted += (int) $lock->wasInterrupted();
			$this->assertFree('inner');
		}
		$this->assertGreaterThan(0, $interrupted);
	}

	private static function emptyJob(): Closure
	{
		return static fn () => null;
	}

	/**
	 * @param Closure $takeState returns what the operation has left, and removes it
	 * @param array $states all that a stopped job may leave, in order. The last is that of an undisturbed job
	 */
	private function loseAtEachHook(Closure $operation, Closure $takeState, array $states): void
	{
		for ($hook = 0, $seen = []; !$this->attempt($operation, $hook); $hook++) {
			$seen[] = $takeState();
			$this->assertSame([true, end($states)], [$this->attempt($operation), $takeState()], "retry, hook $hook");
		}
		$this->assertSame(end($states), $takeState());
		$this->assertSame($states, array_values(array_unique($seen, SORT_REGULAR)));
		$this->assertGreaterThan(1, $hook, 'the operation has a hook');
	}

	/** Runs a job that loses a real lock after it has passed so many checkpoints. Returns whether it finished. */
	private function attempt(Closure $operation, int $hooks = PHP_INT_MAX): bool
	{
		$client = $this->store()->client();
		$lock = $client->lock('a', 600.0);
		$lock->acquire(30.0);
		$counting = $this->createStub(GuardedMutex::class);
		$counting->method('guard')->willReturnCallback($lock->guard(...));
		$counting->method('checkpoint')->willReturnCallback($lock->checkpoint(...));
		$counting->method('assertHeld')->willReturnCallback(function () use ($client, $lock, &$hooks) {
			if ($hooks-- === 0 && $client->forceRelease('a')) {
				$lock->renew();
			}
			$lock->assertHeld();
		});
		$job = function () use ($operation) {
			try {
				$operation();
				Fenced::checkpoint();
			} catch (LostException $lost) {
				foreach (['default', 'queue'] as $name) {
					$this->assertSame('reply', Redis::connection($name)->echo('reply'), 'clean-up can use Redis');
				}
				throw $lost;
			}
		};
		$running = new RunningLock('a', $counting);
		$running->begin();
		try {
			(new GuardedRun([$running], Work::ofJob(new FencedJob('a'))))->run($job, INF, INF);
			return true;
		} catch (LostException) {
			return false;
		} finally {
			$lock->release();
			$running->end();
		}
	}
}
