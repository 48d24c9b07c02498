<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseManager;
use Illuminate\Database\DetectsLostConnections;
use Illuminate\Foundation\Application;
use Illuminate\Queue\Worker;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Laravel\Checkpoint\SafePoint;
use RedisLock\Laravel\Writes\ConnectionName;
use RedisLock\Pdo\Tests\Reliances\Wildcards;
use ReflectionClass;
use ReflectionClassConstant;
use ReflectionMethod;

require_once __DIR__ . '/../../../pdo/tests/Reliances/Wildcards.php';

/**
 * The details of Laravel that the package relies on. This class tests those whose change it would not notice.
 * Their owners do not promise them, so a change must fail a test or throw. Add each new one to this list.
 * The last entry loses only a convenience.
 *
 * Reload/Watcher, Restorer, Restoration
 *   restoreModel(), restoreCollection() and their neighbours; a collection without relations is read by
 *   getQueryForModelRestoration() alone; a pivot's ID names its columns; a job gets its handler
 *   from the container; stack: a ModelIdentifier as the first argument, Job::fire, dispatchThroughMiddleware and the
 *   handler's dispatchNow.
 *   On a change: QueuedModelsTest, ReloadWatchTest, RelianceTest.
 *
 * Queue/JobLabel
 *   For a job without InteractsWithQueue: stack Job::fire, and data.commandName.
 *   On a change: BareJobTest.
 *
 * Reload/Origin
 *   The settings that address a database.
 *   On a change: ReloadTest, RelianceTest. Nothing notices a new setting.
 *
 * Reload/CurrentRows, Merge
 *   Model::$table, $connection; beforeExecuting() gets the SQL by reference; a pivot's getRelatedKey(); the names of
 *   model events.
 *   On a change: ReflectionException; ReloadTest, HarmlessReloadTest, RelianceTest.
 *
 * Reload/LoadedMembers
 *   A relation's match() can be called twice; stack: getEager inside eagerLoadRelation, with its arguments.
 *   On a change: FilteredRelationsTest.
 *
 * Locking/BatchTransactions
 *   Batch::add() updates total_jobs in the transaction that queues the jobs.
 *   On a change: BatchInTestsTest.
 *
 * Reload/MissingModel
 *   CallQueuedHandler::call() handles a missing model while it unserializes.
 *   On a change: ModelNotFoundException.
 *
 * Locking/Callback
 *   In a test, afterCommitCallbacksShouldBeExecuted() is true for the level of the test's own transaction, and
 *   callbackApplicableTransactions() leaves that transaction out.
 *   On a change: RunTest.
 *
 * Support/WildcardListeners
 *   Dispatcher::$wildcardsCache has the names of events as its keys.
 *   On a change: ReflectionException; ReloadStaleSavesTest, RelianceTest.
 *
 * Reload/StaleSaves, OwnWrites
 *   EventFake::$dispatcher; the layout of a builder's $wheres; stack: performUpdate, incrementOrDecrement.
 *   On a change: ReloadStaleSavesTest.
 *
 * Routing/, UserReload/, Boot/RouteListeners
 *   An error page has its exception in $exception; the router reads $middlewarePriority after RouteMatched; a route
 *   resolves its dispatcher after the last middleware; a released SyncJob does not continue its chain;
 *   AuthManager::$guards; the classes that create Laravel's own user resolvers.
 *   On a change: the tests whose names begin with FencedRoute.
 *
 * Writes/PdoSwitch, ConnectionName
 *   A connection has at most three PDO objects; the suffixes ::read, ::write, ::direct.
 *   On a change: RelianceTest; CannotFenceException if it bypasses them.
 *
 * Writes/PdoSwitch, FencedWrites, LazyRefresh
 *   Connection::$pdo, $reconnector, $beforeStartingTransaction; the hook of LazilyRefreshDatabase.
 *   On a change: ReflectionException; LazyRefreshTest.
 *
 * Writes/FencedPdo
 *   DetectsLostConnections decides on a repeat; a transaction is counted right after its BEGIN.
 *   On a change: RelianceTest.
 *
 * Writes/RollbackCallback
 *   DatabaseTransactionRecord::$callbacksForRollback, DatabaseTransactionsManager::$currentTransaction; a rollback
 *   reaches PDO before its callbacks run.
 *   On a change: RelianceTest, FencedWritesTest.
 *
 * Writes/CallbackWatcher
 *   A response's $exception.
 *   On a change: RelianceTest.
 *
 * Writes/ExemptTables
 *   The shape of the queue's and the cache's settings.
 *   On a change: The fence refuses an overtaken job's release.
 *
 * Once/AfterCommit, DirectCall
 *   After-commit callbacks run in order, and the rest is dropped after an exception; stack, in tests only: the caller
 *   of handle().
 *   On a change: OnceUnfinishedTest, OnceDirectCallTest.
 *
 * Requeueing/Contention
 *   release() uses DatabaseJobRecord::$record and RedisJob::$reserved.
 *   On a change: ReflectionException; ContentionTest.
 *
 * Queue/, Requeueing/, CallStack::jobMiddleware()
 *   Job::$released, DatabaseJob::$database, DatabaseQueue::$table; rows are popped by id; the keys :delayed and
 *   :notify; stack: Pipeline, dispatchThroughMiddleware, Worker::process.
 *   On a change: ReflectionException; SnoozingTest, OutlivingJobTest, TenantJobTest.
 *
 * Requeueing/Requeue
 *   The payload's countCrashesAsExceptions; the worker removes its marker for a crash before JobAttempted.
 *   On a change: UnwindingWorkerTest.
 *
 * Queue/JobRun, Recovery
 *   Worker::$events, Worker::stopWorkerIfLostConnection(), EventFake::shouldFakeEvent(), DatabaseQueue::$database.
 *   On a change: RelianceTest, UnwindingWorkerTest, LostDatabaseTest.
 *
 * Support/Rescue, Events/FencedJobSkipped
 *   DatabaseTransactionRecord::$callbacks; ShouldBeEncrypted and $shouldBeEncrypted make a job encrypted.
 *   On a change: RelianceTest, SkippedJobListenersTest.
 *
 * Queue/QueuedJobs
 *   getQueueRedisKey(); the keys :delayed and :reserved; drivers' texts for a refusal;
 *   shouldDispatchAfterCommit(); stack: the caller of createPayload.
 *   On a change: RelianceTest, UniqueOrphanTest. Nothing notices a text that matches wrongly.
 *
 * Unique/UniqueJobs
 *   Stack: ensureUniqueJobLockIsReleased, …ViaContext, executeCallbacksForRollback, the caller and the argument of
 *   UniqueLock::release(), any Queue; $chainCatchCallbacks, $batchId and the command invoke-serialized-closure as signs
 *   of how a job was pushed.
 *   On a change: RelianceTest, UniqueOrphanTest, JobWithoutUniqueLockTest.
 *
 * Unique/ForeignDispatchLock, KilledDispatch
 *   Lock::getCurrentOwner(); stack: PendingDispatch::__destruct, which acquires the lock; how the bus chooses a
 *   job's connection and queue.
 *   On a change: ReflectionException; OnceUniqueFollowUpTest.
 *
 * Boot/BusPipeline, Jobs/SkippedMiddleware
 *   The bus's $pipeline and $pipes; it calls send() before through(); stack: dispatchNow.
 *   On a change: RelianceTest, SkippedMiddlewareTest.
 *
 * Boot/Listeners
 *   The worker dies after JobTimedOut, unless Worker::$killOnTimeout is false; an exception from a listener for
 *   JobPopping ends the worker.
 *   On a change: RelianceTest, tests/system/compatibility/half_updated.
 *
 * Checkpoint/SafePoint
 *   The methods that bear an exception; sendToNotifiable, fireModelEvent, queueHandler, createPayload, bulk,
 *   $debounceOwner.
 *   On a change: RelianceTest, for public methods under a wildcard. An unlisted method is never stopped.
 *
 * Queue/Caller, Tasks/EventMutex
 *   Stack: daemon, runNextJob, call, runCommand; Event::execute.
 *   On a change: RelianceTest.
 *
 * Config/LaravelConnection, ConnectorSettings
 *   RedisManager::$config, $driver; methods of PhpRedisConnector as signs of a version.
 *   On a change: PHP's warning, which Laravel throws; RelianceTest.
 *
 * Cache/Store, Lock
 *   Stack: attemptOnAllStores; the class that calls release().
 *   On a change: An outage throws.
 *
 * Cache/Store, Lock, LiveLocks, Console/ClearingQueueManager
 *   Prefixes of lock names; stack: WithoutOverlapping, StartSession, ConcurrencyLimiter, UniqueLock,
 *   CacheSchedulingMutex; how queue:clear is called.
 *   On a change: A lock lasts as long as Laravel's own would, or a log line is missing.
 */
final class RelianceTest extends TestCase
{
	/** Our class => the first major version of Laravel that has it => methods and properties under Illuminate. */
	private const MEMBERS = [
		'Requeueing\Contention' => [11 => ['Queue\Jobs\DatabaseJobRecord::$record', 'Queue\Jobs\RedisJob::$reserved']],
		'Config\ConnectorSettings' => [13 => [
			'Redis\Connectors\PhpRedisConnector::normalizeContext',
			'Redis\Connectors\PhpRedisConnector::formatClusterPassword',
		]],
		'Config\LaravelConnection' => [11 => ['Redis\RedisManager::$config', 'Redis\RedisManager::$driver']],
		'Boot\BusPipeline' => [11 => ['Bus\Dispatcher::$pipeline', 'Bus\Dispatcher::$pipes']],
		'Cache\Store' => [13 => [
			'Cache\Limiters\ConcurrencyLimiter::$name',
			'Cache\Limiters\ConcurrencyLimiter::$maxLocks',
			'Cache\Limiters\ConcurrencyLimiter::$releaseAfter',
		]],
		'Boot\Listeners' => [13 => ['Queue\Worker::$killOnTimeout']],
		'Checkpoint\SafePoint' => [11 => [
			'Database\Connection::pretend',
			'Database\Connection::withoutTablePrefix',
			'Database\Eloquent\Model::touchOwners',
			'Database\Eloquent\Relations\BelongsToMany::touchIfTouching',
			'Database\Eloquent\Relations\BelongsToMany::sync',
			'Database\Eloquent\Relations\BelongsToMany::toggle',
			'Redis\Connections\PhpRedisConnection::transaction',
		], 13 => ['Bus\Queueable::$debounceOwner', 'Events\CallQueuedListener::$shouldBeUnique']],
		'Queue\Caller' => [11 => [
			'Console\Application::call',
			'Console\Command::runCommand',
			'Queue\Worker::daemon',
			'Queue\Worker::runNextJob',
		]],
		'Reload\CurrentRows' => [11 => ['Database\Eloquent\Model::$table', 'Database\Eloquent\Model::$connection']],
		'Reload\Merge' => [11 => ['Database\Eloquent\Relations\Pivot::getRelatedKey']],
		'Reload\Restoration' => [13 => ['Contracts\Database\ModelIdentifier::getClass']],
		'Queue\JobRun' => [11 => ['Queue\Worker::$events']],
		'Queue\Recovery' => [11 => ['Queue\DatabaseQueue::$database']],
		'Queue\QueuedJobs' => [13 => ['Queue\RedisQueue::getQueueRedisKey']],
		'UserReload\RouteUsers' => [11 => ['Auth\AuthManager::$guards']],
		'Support\Rescue' => [11 => ['Database\DatabaseTransactionRecord::$callbacks']],
		'Support\WildcardListeners' => [11 => ['Events\Dispatcher::$wildcardsCache']],
		'Writes\CallbackWatcher' => [11 => ['Http\Response::$exception']],
		'Writes\FencedWrites' => [11 => ['Database\Connection::$reconnector']],
		'Writes\LazyRefresh' => [11 => ['Database\Connection::$beforeStartingTransaction']],
		'Writes\RollbackCallback' => [
			12 => [
				'Database\DatabaseTransactionRecord::$callbacksForRollback',
				'Database\DatabaseTransactionsManager::$currentTransaction',
			],
		],
		'Writes\PdoSwitch' => [
			11 => ['Database\Connection::$pdo'],
			13 => ['Database\Connection::getRawDirectPdo', 'Database\Connection::setDirectPdo'],
		],
	];

	/** Our class => methods that it looks for on the stack, or calls in Laravel's place. Laravel must call them too. */
	private const CALLS = [
		'Checkpoint\SafePoint' => [
			'Notifications\NotificationSender::sendToNotifiable',
			'Database\Eloquent\Model::fireModelEvent',
			'Events\Dispatcher::queueHandler',
			'Queue\SyncQueue::createPayload',
		],
		'Queue\JobRun' => [
			'Queue\Worker::stopWorkerIfLostConnection',
			'Support\Testing\Fakes\EventFake::shouldFakeEvent',
		],
		'Queue\QueuedJobs' => ['Queue\Queue::shouldDispatchAfterCommit'],
		'Reload\Watcher' => ['Queue\CallQueuedHandler::dispatchThroughMiddleware'],
		'Reload\Restorer' => [
			'Queue\SerializesAndRestoresModelIdentifiers::restoreModel',
			'Queue\SerializesAndRestoresModelIdentifiers::restoreCollection',
		],
		'Tasks\EventMutex' => ['Console\Scheduling\Event::execute'],
		'Unique\UniqueJobs' => [
			'Queue\CallQueuedHandler::ensureUniqueJobLockIsReleased',
			'Queue\CallQueuedHandler::ensureUniqueJobLockIsReleasedViaContext',
		],
	];

	public function testTheMembersExist(): void
	{
		foreach (self::MEMBERS as $user => $versions) {
			$due = array_filter($versions, fn ($since) => $since <= (int) Application::VERSION, ARRAY_FILTER_USE_KEY);
			foreach (array_merge(...$due) as $member) {
				[$class, $name] = explode('::', "Illuminate\\$member");
				$exists = $name[0] === '$' ? property_exists($class, substr($name, 1)) : method_exists($class, $name);
				$this->assertTrue($exists, "$user relies on $member");
			}
		}
	}

	public function testTheMethodsAreCalled(): void
	{
		foreach (self::CALLS as $user => $methods) {
			foreach ($methods as $method) {
				[$class, $name] = explode('::', "Illuminate\\$method");
				$isCalled = method_exists($class, $name) && str_contains(self::source($class), "\$this->$name(");
				$this->assertTrue($isCalled, "$user relies on $method");
			}
		}
	}

	public function testTheArgumentsThatSafePointReadsComeFirst(): void
	{
		$first = [
			'Database\Eloquent\Model::fireModelEvent' => 'event',
			'Events\Dispatcher::queueHandler' => 'class',
			'Queue\Queue::createPayload' => 'job',
			'Queue\Queue::bulk' => 'jobs',
		];
		foreach ($first as $method => $name) {
			$parameters = (new ReflectionMethod(...explode('::', "Illuminate\\$method")))->getParameters();
			$this->assertSame($name, $parameters[0]->name, $method);
		}
	}

	public function testAConnectionHasNoPdoThatPdoSwitchMisses(): void
	{
		$getters = preg_grep('/^get\w*Pdo$/', get_class_methods(Connection::class));
		$known = ['getPdo', 'getRawPdo', 'getReadPdo', 'getRawReadPdo', 'getDirectPdo', 'getRawDirectPdo'];
		$this->assertSame([], array_diff($getters, $known));
	}

	public function testConnectionNameKnowsEverySuffix(): void
	{
		preg_match_all("/'(::\\w+)'/", self::source(DatabaseManager::class), $suffixes);
		$this->assertContains('::read', $suffixes[1]);
		foreach ($suffixes[1] as $suffix) {
			$this->assertSame('main', ConnectionName::base("main$suffix"));
		}
	}

	public function testLaravelRecognizesALostConnectionAsFencedPdoDoes(): void
	{
		$this->assertSame(
			(new ReflectionClass(DetectsLostConnections::class))->getFileName(),
			(new ReflectionMethod(Connection::class, 'causedByLostConnection'))->getFileName(),
		);
		$this->assertStringContainsString('$this->causedByLostConnection(', self::source(Connection::class));
	}

	/** FencedPdo takes the transaction for counted once beginTransaction() has returned. */
	public function testATransactionIsCountedRightAfterItsBegin(): void
	{
		$this->assertMatchesRegularExpression(
			'/\$this->createTransaction\(\);\s*\$this->transactions\+\+;/',
			self::source('Illuminate\Database\Concerns\ManagesTransactions'),
		);
	}

	/** Listeners frees the locks at this event. */
	public function testOnlyKillOnTimeoutSavesAWorkerAfterJobTimedOut(): void
	{
		$found = preg_match('/new JobTimedOut\((.*?)\$this->kill\(/s', self::source(Worker::class), $between);
		$this->assertSame(1, $found);
		$others = preg_replace('/if \(! static::\$killOnTimeout\) \{.*?\}/s', '', $between[1]);
		$this->assertDoesNotMatchRegularExpression('/^\s*(throw|return)\b/m', $others);
	}

	/** Unique\QueuedJobs would take a job under another key for gone, and free its lock. */
	public function testARedisQueueHasNoOtherKeys(): void
	{
		preg_match_all("/\\.\\s*':(\\w+)'/", self::source('Illuminate\Queue\RedisQueue'), $suffixes);
		$this->assertEqualsCanonicalizing(['delayed', 'notify', 'reserved'], array_values(array_unique($suffixes[1])));
	}

	#[Group('wildcards')]
	public function testEveryMethodUnderAWildcardOfSafePointIsKnown(): void
	{
		$table = (new ReflectionClassConstant(SafePoint::class, 'STOPPABLE'))->getValue();
		$folder = dirname((new ReflectionClass(Application::class))->getFileName(), 2);
		$wildcards = new Wildcards($table, 'Illuminate/', $folder);
		$this->assertArrayHasKey('Illuminate/Database/Concerns/ManagesTransactions commit', $wildcards->covered());
		$this->assertSame([], $wildcards->missingFrom(__DIR__ . '/../stoppable-methods.txt'), Wildcards::ADVICE);
	}

	private static function source(string $class): string
	{
		return file_get_contents((new ReflectionClass($class))->getFileName());
	}
}
