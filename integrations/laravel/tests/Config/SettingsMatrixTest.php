<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Config;

use App\Events\OrderPlaced;
use App\Jobs\ScriptedJob;
use App\Listeners\ShipOrder;
use Closure;
use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Cache\Events\CacheMissed;
use Illuminate\Cache\FailoverStore;
use Illuminate\Console\CacheCommandMutex;
use Illuminate\Console\CommandMutex;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Console\Events\ScheduledTaskStarting;
use Illuminate\Console\Scheduling\CacheEventMutex;
use Illuminate\Console\Scheduling\EventMutex;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Foundation\Application;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Mail\Mailable;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\Notification;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Jobs\SqsJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Arr;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Config;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use InvalidArgumentException;
use LogicException;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Client;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\ConfigReports;
use RedisLock\Laravel\Doctor\Findings;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Locking\Work;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\LockPaths;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use ReflectionClass;
use ReflectionMethod;
use ReflectionProperty;
use stdClass;
use Symfony\Component\Console\Input\ArrayInput;
use Symfony\Component\Console\Output\NullOutput;
use Throwable;

/**
 * Every setting and option, on every path that a user would expect it to reach, is applied, refused or reported.
 *
 * A row has the configuration, a probe, and what the probe must return or throw. It may also have the text of a report,
 * which must be logged once and be a finding of doctor. A row without that text must produce neither.
 */
final class SettingsMatrixTest extends DatabaseTestCase
{
	private const STORE = 'cache.stores.redislock.';

	private const CONNECTION = 'database.redis.default.';

	/** Before the text of a report that only running code can make. */
	private const LOG_ONLY = 'log: ';

	/** The options of a Redis connection that ConnectionFormsTest and ConnectionSettingsTest try on real servers. */
	private const ADDRESS_OPTIONS = [
		'host', 'port', 'path', 'scheme', 'driver', 'url', 'options', 'parameters', 'clusters', 'cluster', 'client',
		'replication', 'service', 'role', 'alias', 'context', 'stream', 'auth', 'user', 'pass', 'serializer',
		'compression', 'read_write_timeout',
	];

	/** @var list<string> */
	private array $warnings = [];

	public static function rows(): iterable
	{
		$groups = ['defaults', 'addresses', 'connections', 'leases', 'tasks', 'writes', 'middlewareOptions'];
		foreach ([...$groups, 'misplaced'] as $group) {
			foreach (self::$group() as $name => $row) {
				yield $name => $row;
			}
		}
	}

	#[DataProvider('rows')]
	public function testRow(array|Closure $config, Closure $probe, mixed $expected, ?string $report = null): void
	{
		$this->useDatabase('sqlite');
		$this->useEnvironment('production');
		$this->app->setBasePath("{$_SERVER['TEST_WORK']}/project-$this->id");
		(new ReflectionProperty(Report::class, 'made'))->setValue(null, []);
		Event::listen(function (MessageLogged $line): void {
			if ($line->level === 'warning') {
				$this->warnings[] = $line->message;
			}
		});
		config($config instanceof Closure ? $config($this) : $config);
		$this->app->forgetInstance('redis');
		Cache::forgetDriver('redislock');
		try {
			$outcome = $probe($this);
		} catch (Throwable $problem) {
			$outcome = $problem::class === $expected ? $expected : throw $problem;
		}

		$this->assertSame($expected, $outcome);
		$findings = array_column(app(Findings::class)->ofIgnoredSettings(), 'what');
		$text = $report === null ? null : str_replace(self::LOG_ONLY, '', $report);
		$shorten = static fn (string $line): string => $text !== null && str_contains($line, $text) ? $text : $line;
		$this->assertSame((array) $text, array_map($shorten, $this->warnings), 'the log');
		$this->assertSame($text === $report ? (array) $text : [], array_map($shorten, $findings), 'doctor');
	}

	public function testEverySettingHasARow(): void
	{
		$file = require __DIR__ . '/../../config/redislock.php';
		$this->assertEqualsCanonicalizing(array_keys($file), ConfigReports::SETTINGS, 'Add it to ConfigReports');
		$this->assertEqualsCanonicalizing(array_keys($file['fenced']), ConfigReports::FENCED);
		$ofStore = self::keysReadBy('\$config', 'Cache/Store', 'CacheDriver');
		$this->assertSame(['serialize'], [...array_diff($ofStore, ConfigReports::STORE)], 'of the array store');
		$ofConnection =
			self::keysReadBy(
				'(?:settings|connection|node|options)',
				'Config/ConnectionSettings',
				'Config/ConnectorSettings',
			);
		$isOption = static fn (ReflectionMethod $method): bool => (string) $method->getReturnType() === 'static';
		$options = array_filter((new ReflectionClass(Fenced::class))->getMethods(), $isOption);
		$prefix = static fn (string $prefix, array $keys): array => substr_replace(array_values($keys), $prefix, 0, 0);
		$wanted = [
			...array_diff(ConfigReports::SETTINGS, ['fenced']),
			...$prefix('fenced.', ConfigReports::FENCED),
			...$prefix('store.', array_diff(ConfigReports::STORE, ['store'])),
			...$prefix('connection.', array_diff($ofConnection, self::ADDRESS_OPTIONS)),
			...$prefix('Fenced::', array_column($options, 'name')),
		];
		$covered = array_map(static fn (string $row) => explode(', ', $row)[0], array_keys([...self::rows()]));
		$this->assertSame([], array_values(array_diff($wanted, $covered)), 'Add a row for each of these to rows()');
	}

	private static function defaults(): iterable
	{
		foreach (LockPaths::all() as $path) {
			yield "store.driver, $path" => [[], self::under($path, fn ($test) => $test->held() !== []), true];
		}
		foreach (['local', 'testing'] as $environment) {
			foreach (LockPaths::TASKS as $path) {
				$config = function ($test) use ($environment): array {
					$test->app['env'] = $environment;
					return ['redislock.task_lease' => 7, 'cache.default' => 'database'];
				};
				yield "task_lease, $path, $environment" => [$config, self::under($path, fn () => 'ran'), 'ran'];
			}
		}
	}

	/** Each of these moves the lock to database 5, or gives it the prefix "x:". */
	private static function addresses(): iterable
	{
		$dsn = fn () => "redis://127.0.0.1:{$_SERVER['TEST_REDIS_PORT']}/5";
		$fifth = fn () => ['database.redis.fifth' => ['database' => 5] + config('database.redis.default')];
		$settings = [
			'store.servers' => fn () => [self::STORE . 'servers' => $dsn()],
			'store.lock_connection' => fn () => [self::STORE . 'lock_connection' => 'fifth'] + $fifth(),
			'store.connection' => fn () =>
				[self::STORE . 'lock_connection' => null, self::STORE . 'connection' => 'fifth'] + $fifth(),
			'connection.database' => fn () => [self::CONNECTION . 'database' => 5],
		];
		$prefixes = [
			'store.prefix' => fn ($test) => [self::STORE . 'prefix' => "$test->id:x:"],
			'connection.prefix' => fn ($test) => [self::CONNECTION . 'prefix' => "app:$test->id:x:"],
		];
		foreach (LockPaths::all() as $path) {
			foreach ($settings as $name => $config) {
				$probe = self::under($path, fn ($test) => [$test->held(), $test->held(5) !== []]);
				yield "$name, $path" => [$config, $probe, [[], true]];
			}
			foreach ($prefixes as $name => $config) {
				yield "$name, $path" => [$config, self::under($path, fn ($test) => $test->held(0, 'x:') !== []), true];
			}
		}
		$tool = fn () => app(LockStores::class)->get()->toolEnvironment()['REDISLOCK_SERVERS'] === $dsn();
		foreach ($settings as $name => $config) {
			yield "$name, artisan redislock" => [$config, $tool, true];
		}
		$second = fn () => ['cache.stores.second' => ['driver' => 'redislock', 'servers' => $dsn()]];
		$inSecond = fn ($test) => $test->held(5) !== [];
		foreach ([...LockPaths::JOBS, 'atMost', 'Client'] as $path) {
			$config = fn () => ['redislock.store' => 'second'] + $second();
			yield "store, $path" => [$config, self::under($path, $inSecond), true];
			$config = ['redislock.store' => 'stock'];
			yield "store, $path, Laravel's driver" =>
				[$config, self::under($path, fn ($it) => $it->held(0) !== []), true];
			$config = ['redislock.store' => 'database'];
			yield "store, $path, another driver" => [$config, self::under($path, $inSecond), LogicException::class];
		}
		yield 'Fenced::onStore, a second store' =>
			[$second, self::fencedJob(fn ($it) => $it->onStore('second'), $inSecond), true];
		yield 'Fenced::onStore, a local store' =>
			[[], self::fencedJob(fn ($it) => $it->onStore('database'), $inSecond), LogicException::class];
		yield 'store.events, the cache' => [[self::STORE . 'events' => false], function (): bool {
			Event::listen(CacheMissed::class, fn () => throw new LogicException('an event'));
			return Cache::get('a', true);
		}, true];
	}

	private static function connections(): iterable
	{
		$settings = [
			'connect_timeout' => [7, '[connectTimeout] => 7'],
			'timeout' => [7, '[timeout] => 7'],
			'retry_for' => [7, '[retryFor] => 7'],
			'persistent' => [false, "[persistent] => \n"],
		];
		$login = function ($test, array $settings): array {
			$test->redis()->rawCommand('ACL', 'SETUSER', $test->id, 'on', '>secret', '~*', '&*', '+@all');
			return [self::CONNECTION . 'username' => $test->id] + $settings;
		};
		$isLoggedIn = fn ($test) => in_array($test->id, array_column($test->redis()->client('LIST'), 'user'), true);
		foreach (LockPaths::all() as $path) {
			foreach ($settings as $name => [$value, $shown]) {
				yield "$name, $path" => [["redislock.$name" => $value], self::clientsShow($path, $shown), true];
			}
			$config = fn ($test) => $login($test, ['redislock.login' => fn () => 'secret']);
			yield "login, $path" => [$config, self::under($path, $isLoggedIn), true];
		}
		foreach (['username', 'password'] as $name) {
			$config = fn ($test) => $login($test, [self::CONNECTION . 'password' => 'secret']);
			yield "connection.$name, Cache::lock" => [$config, self::under('Cache::lock', $isLoggedIn), true];
		}
		$dsn = fn () => app(LockStores::class)->get()->toolEnvironment()['REDISLOCK_SERVERS'];
		yield 'login, artisan redislock' =>
			[['redislock.login' => fn () => 'secret'], fn () => str_contains($dsn(), 'default:secret@'), true];
		yield 'connection.replicas, artisan redislock' =>
			[[self::CONNECTION . 'replicas' => 1], fn () => str_ends_with($dsn(), '?replicas=1'), true];
		yield 'connection.read_timeout, a stall' => [[self::CONNECTION . 'read_timeout' => 7], function ($test) {
			$connection = (new ReflectionProperty($test->store(), 'locks'))->getValue($test->store());
			return (new ReflectionMethod($connection, 'stallTimeout'))->invoke($connection);
		}, 7.0];
		yield 'store.servers, the options of a DSN' => [
			fn () => [self::STORE . 'servers' => "redis://127.0.0.1:{$_SERVER['TEST_REDIS_PORT']}?db=5&timeout=7"],
			fn ($test) => array_unique([$dsn(), $test->store()->clientArguments()[0], config(self::STORE . 'servers')])
				=== [config(self::STORE . 'servers')],
			true,
		];
		$tooShort = ['timeout' => 40, 'connect_timeout' => 40, 'fenced.lease' => 1, 'task_lease' => 1];
		foreach ($tooShort as $name => $value) {
			$config = ["redislock.$name" => $value] + ['redislock.timeout' => 2];
			yield "$name, doctor" => [[], fn ($test) => $test->doctorObjects($config), true];
		}
		yield 'task_lease, doctor with the default timeout' =>
			[[], fn ($test) => $test->doctorObjects(['redislock.task_lease' => 5]), false];
		yield 'timeout, doctor with a long TTL' =>
			[[], fn ($test) =>
				$test->doctorObjects(['redislock.timeout' => 40, 'redislock.fenced.lease' => 600]), false];
		yield 'timeout, doctor --ttl' =>
			[[], fn ($test) => $test->doctorObjects(['redislock.timeout' => 40], '-t600'), false];
		// Without a confirmation, the release of a lock that was taken away cannot know that it came too late.
		$confirms = function (): bool {
			$lock = tap(Cache::lock('laravel-queue-overlap:a', 600))->get();
			$lock->forceRelease();
			return !$lock->release();
		};
		yield 'confirm_release, the default' => [[], $confirms, true];
		yield 'confirm_release, WithoutOverlapping' => [['redislock.confirm_release' => false], $confirms, false];
		yield 'store.confirm_release, WithoutOverlapping' =>
			[[self::STORE . 'confirm_release' => false], $confirms, false];
		foreach (['persistent' => true, 'confirm_release' => false] as $name => $value) {
			$code = 'app()["env"] = "production"; Cache::lock("a", 600)->get();';
			$probe = fn ($test) => $test->polyfillLogs(["redislock.$name" => $value], $code, "$name is ignored");
			yield "$name, the polyfill" => [[], $probe, 1];
		}
		yield 'confirm_release, invalid' =>
			[['redislock.confirm_release' => 'never'], $confirms, InvalidArgumentException::class];
	}

	private static function leases(): iterable
	{
		$minutes = fn ($test) => (int) ceil(max($test->held()) / 60);
		$withoutTtl = ['Cache::lock', 'funnel', 'unique job', 'WithoutOverlapping'];
		foreach (array_intersect(LockPaths::all(), $withoutTtl) as $path) {
			yield "forever, $path" => [['redislock.forever' => '10m'], self::under($path, $minutes), 10];
			yield "store.forever, $path" => [[self::STORE . 'forever' => '10m'], self::under($path, $minutes), 10];
		}
		foreach ([...LockPaths::JOBS, 'atMost'] as $path) {
			$renewal = fn () => str_contains(print_r(Fences::of(self::runningJob(), 'a'), true), "[renewFor] => 630\n");
			yield "forever, $path" => [['redislock.forever' => '10m'], self::under($path, $renewal), true];
			yield "fenced.lease, $path" => [['redislock.fenced.lease' => '10m'], self::under($path, $minutes), 10];
		}
		yield 'Fenced::expireAfter, a job' => [[], self::fencedJob(fn ($it) => $it->expireAfter(600), $minutes), 10];
		yield 'Fenced::expireAfter, a laptop' => [
			self::onLaptop(...),
			self::fencedJob(fn ($it) =>
				$it->expireAfter(600), fn () => (int) ceil(self::runningJob()->fenceRemaining() / 60)),
			10,
			self::LOG_ONLY . 'These locks are not renewed',
		];
		// A quorum refuses these before it connects.
		$quorum = fn () =>
			[self::STORE . 'servers' => array_map(fn ($n) => "unix://{$_SERVER['TEST_WORK']}/$n", [1, 2, 3])];
		$refused = InvalidArgumentException::class;
		yield 'forever, a quorum' => [$quorum, self::under('Cache::lock', $minutes), $refused];
		yield 'Fenced::expireAfter, a quorum' =>
			[$quorum, self::fencedJob(fn ($it) => $it->expireAfter(600), $minutes), $refused];
		yield 'Fenced::atMost, a quorum' => [$quorum, self::under('atMost', $minutes), $refused];
	}

	private static function tasks(): iterable
	{
		$on = ['redislock.task_lease' => '10m'];
		$isShort = fn ($test) => in_array(max($test->held()), range(1, 600), true);
		$ignored = 'task_lease is ignored, so a killed task keeps its lock until it expires: ';
		$otherStore = $ignored . 'the driver of the cache store "stock"';
		foreach (LockPaths::TASKS as $path) {
			$probe = self::under($path, $isShort);
			yield "task_lease, $path" => [$on, $probe, true];
			yield "task_lease, $path, another store" =>
				[$on + ['cache.default' => 'stock'], $probe, false, $otherStore];
			$login = ['redislock.login' => fn () => 'any'];
			yield "task_lease, $path, login" => [$on + $login, $probe, false, $ignored . 'renewal could stop'];
		}
		$probe = self::under('scheduler', $isShort);
		$config = $on + ['cache.default' => 'stock', 'cache.schedule_store' => 'redislock'];
		yield 'task_lease, a store for the scheduler' => [$config, $probe, true];
		// Later versions refuse this name.
		if (str_starts_with(Application::VERSION, '11.')) {
			yield 'task_lease, an empty SCHEDULE_CACHE_STORE' => [$on + ['cache.schedule_store' => ''], $probe, true];
		}
		$config = $on + ['cache.schedule_store' => 'stock'];
		yield 'task_lease, another store for the scheduler' => [$config, $probe, false, $otherStore];
		$config = $on + ['cache.default' => 'stock', 'cache.schedule_store' => 'redislock'];
		yield 'task_lease, a job without WithoutOverlapping' => [$config, function ($test) use ($probe) {
			dispatch_sync(new ScriptedJob(fn () => null, []));
			return $probe($test);
		}, true];
		yield 'task_lease, WithoutOverlapping, a store only for the scheduler' => [
			$config,
			fn ($test) => [$probe($test), self::under('WithoutOverlapping', $isShort)($test)],
			[true, false],
			self::LOG_ONLY . 'always uses that store. Both drivers use the same keys',
		];
		// Laravel queues all listeners as one class, and all mailables and notifications as two others.
		yield 'task_lease, WithoutOverlapping, after another job of the same class' => [
			$config,
			function ($test) use ($probe, $isShort) {
				dispatch_sync(new ScriptedJob(fn () => null, []));
				return [$probe($test), self::under('WithoutOverlapping', $isShort)($test)];
			},
			[true, false],
			self::LOG_ONLY . 'always uses that store. Both drivers use the same keys',
		];
		$config = $on + [
			'cache.default' => 'failover',
			'cache.stores.failover' => ['driver' => 'failover', 'stores' => ['redislock', 'array']],
		];
		if (class_exists(FailoverStore::class)) {
			yield 'task_lease, WithoutOverlapping, a failover store' =>
				[$config, self::under('WithoutOverlapping', $isShort), true];
		}
		$mutexes = [
			'scheduler' => [EventMutex::class, CacheEventMutex::class],
			'isolated command' => [CommandMutex::class, CacheCommandMutex::class],
		];
		foreach ($mutexes as $path => [$contract, $class]) {
			$config = function () use ($on, $contract, $class): array {
				app()->bind($contract, fn () => new $class(app('cache')));
				app()->forgetInstance(Schedule::class);
				return $on;
			};
			yield "task_lease, $path, own mutex" =>
				[$config, self::under($path, $isShort), false, "uses the mutex $class"];
		}
		$config = $on + ['cache.schedule_store' => 'stock'];
		yield 'task_lease, a task without a lock' => [$config, function (): int {
			app(Schedule::class)->call(fn () => null);
			return Artisan::call('schedule:run');
		}, 0];
		yield 'task_lease, user() in the foreground' => [$on, function () {
			$task = app(Schedule::class)->exec('true')->user('nobody')->withoutOverlapping();
			event(new ScheduledTaskStarting($task));
		}, null];
		yield 'task_lease, a command that is not isolated' => [$on, function () {
			app()->bind(CommandMutex::class, fn () => new CacheCommandMutex(app('cache')));
			event(new CommandStarting('about', new ArrayInput([]), new NullOutput()));
			// Otherwise, doctor would rightly name this mutex.
			app()->offsetUnset(CommandMutex::class);
		}, null];
		yield 'task_lease, user()' => [$on, function ($test) use ($isShort) {
			$task = app(Schedule::class)->exec('true')->user('nobody')->runInBackground()->withoutOverlapping();
			$task->mutex->create($task);
			return tap($isShort($test), fn () => $task->mutex->forget($task));
		}, false, $ignored . 'a background task with user()'];
		$code = 'Cache::getStore()->taskLock("a", 3600, "task")->acquire();';
		yield 'task_lease, the polyfill' =>
			[[], fn ($test) => $test->polyfillLogs($on, $code, 'task_lease is ignored'), 1];
	}

	private static function writes(): iterable
	{
		$late = fn (string $connection = 'main') => fn () => self::writeLate($connection);
		$rejected = StaleFenceException::class;
		foreach (LockPaths::JOBS as $path) {
			yield "fenced writes, $path" => [[], self::under($path, $late()), $rejected];
			$config = ['redislock.fence_connections' => ['second']];
			yield "fence_connections, $path" => [$config, self::under($path, $late('second')), $rejected];
			$config = ['redislock.fence_connections' => ['misspelled']];
			yield "fence_connections, $path, unknown" =>
				[$config, self::under($path, $late()), InvalidArgumentException::class];
			$config = ['redislock.unfenced_tables' => ['notes']];
			yield "unfenced_tables, $path" => [$config, self::under($path, $late()), 'written'];
			$prefixed = fn ($test) => DB::table('notes')->delete() === 0
				&& DB::table(FenceGuard::DEFAULT_TABLE)->pluck('resource')->contains("\0{$test->key('a')}");
			yield "fence_by_prefix, $path" =>
				[['redislock.fence_by_prefix' => true], self::under($path, $prefixed), true];
		}
		foreach (['redislock.strict', 'redislock.fence_writes'] as $removed) {
			yield "fenced writes, a file with $removed" =>
				[[$removed => false], self::under('Fenced', $late()), $rejected, "The setting $removed is ignored"];
		}
		yield 'fenced writes, atMost' => [[], self::under('atMost', $late()), 'written'];
		$wrappers = [
			ShipOrder::class => fn () => new CallQueuedListener(ShipOrder::class, 'handle', []),
			Mailable::class => fn () => new SendQueuedMailable(new Mailable()),
			Notification::class => fn () => new SendQueuedNotifications([], new Notification()),
			OrderPlaced::class => fn () => new BroadcastEvent(new OrderPlaced('a')),
		];
		foreach ($wrappers as $class => $job) {
			yield "a report names $class" => [[], fn () => Work::ofJob($job())->name(), $class];
		}
		yield 'Fenced::fenceWrites, a job' => [[], self::fencedJob(fn ($it) => $it->fenceWrites(), $late()), $rejected];
		yield 'Fenced::fenceWrites, off' =>
			[[], self::fencedJob(fn ($it) => $it->fenceWrites(false), $late()), 'written'];
		yield 'Fenced::fenceWrites, atMost' =>
			[[], self::fencedJob(fn ($it) => $it->atMost(2)->fenceWrites(), $late()), LogicException::class];
	}

	private static function middlewareOptions(): iterable
	{
		// The holder's lock expires after a second, so a job runs only if it waits.
		$afterHolder = fn (Closure $probe) => fn ($test) => Cache::lock('a', 1)->get() ? $probe($test) : null;
		foreach (['Fenced', 'sync queue'] as $path) {
			$probe = $afterHolder(self::under($path, fn () => 'ran'));
			yield "fenced.wait, $path" => [['redislock.fenced.wait' => 40], $probe, 'ran'];
		}
		yield 'Fenced::waitFor, a job' =>
			[[], $afterHolder(self::fencedJob(fn ($it) => $it->waitFor(40), fn () => 'ran')), 'ran'];
		foreach (['wait', 'grace'] as $name) {
			$config = ["redislock.fenced.$name" => 5];
			$probe = self::under('Fenced::writes', fn () => 'ran');
			yield "fenced.$name, Fenced::writes" =>
				[$config, $probe, 'ran', self::LOG_ONLY . "fenced.$name is ignored by jobs that use"];
		}
		$config = ['redislock.fenced' => ['wait' => '0s', 'grace' => INF]];
		yield 'fenced.grace, Fenced::writes, never' => [$config, self::under('Fenced::writes', fn () => 'ran'), 'ran'];
		foreach (['wait' => 'waitFor', 'grace' => 'interruptAfter'] as $name => $method) {
			$config = ["redislock.fenced.$name" => 5];
			$probe = fn () => LockPaths::run(Fenced::writes('a')->$method(5), fn () => 'ran');
			yield "fenced.$name, Fenced::writes with $method()" => [$config, $probe, 'ran'];
		}

		// What becomes of a job whose lock is held: whether its delay is long, and how often it was refunded a try.
		$held = fn (Closure $options) => function ($test) use ($options) {
			Cache::lock('a', 600)->get();
			$start = time();
			self::fencedJob($options, fn () => null)($test);
			$row = DB::table('jobs')->first();
			return $row === null ? 'deleted'
				: [$row->available_at >= $start + 300, str_contains($row->payload, 'redislock')];
		};
		yield 'fenced.release_after, Fenced' =>
			[['redislock.fenced.release_after' => [600, 600]], $held(fn ($it) => $it), [true, true]];
		yield 'Fenced::releaseAfter, a job' => [[], $held(fn ($it) => $it->releaseAfter(600)), [true, true]];
		yield 'Fenced::requeueFor, a job' => [[], $held(fn ($it) => $it->requeueFor(600)), [false, true]];
		yield 'Fenced::dontRelease, a job' => [[], $held(fn ($it) => $it->dontRelease()), 'deleted'];
		yield 'Fenced::requeueFor, SQS' => [[], function () {
			$queued = (new ReflectionClass(SqsJob::class))->newInstanceWithoutConstructor();
			(new ReflectionProperty(SqsJob::class, 'job'))->setValue($queued, ['Body' => '{}']);
			$job = (new ScriptedJob(fn () => null, []))->setJob($queued);
			return (new Fenced('a'))->requeueFor(600)->handle($job, fn () => 'ran');
		}, LogicException::class];
		$sync = fn (Closure $options, ?Closure $work = null) =>
			dispatch_sync(new ScriptedJob($work ?? fn () =>
				throw new LogicException('it ran'), [$options(new Fenced('a'))]));
		$refused = NotAcquiredException::class;
		foreach (['releaseAfter' => $refused, 'requeueFor' => $refused, 'dontRelease' => 0] as $name => $outcome) {
			$probe = fn () => Cache::lock('a', 600)->get() ? $sync(fn ($it) => $it->$name(600)) : null;
			yield "Fenced::$name, sync queue" => [[], $probe, $outcome];
		}
		yield 'Fenced::holdAtLeast, a job' => [[], function ($test) {
			self::fencedJob(fn ($it) => $it->holdAtLeast(600), fn () => null)($test);
			return (int) ceil(max($test->held()) / 60);
		}, 10];
		$third = fn () => (new Fenced('a'))->atMost(2)->dontRelease()->handle(new stdClass(), fn () => 'ran');
		$second = fn () => (new Fenced('a'))->atMost(2)->handle(new stdClass(), fn () => [$third()]);
		yield 'Fenced::atMost, a job' => [[], self::under('atMost', $second), [null]];

		// LostLockTest interrupts the jobs of real workers. A synchronous job is only reported after a loss.
		$lose = function (ScriptedJob $job): void {
			app(Client::class)->forceRelease('a');
			$job->renewFence();
		};
		$report = self::LOG_ONLY . 'are ignored for App\Jobs\ScriptedJob, because it runs synchronously';
		$interrupts = fn ($it) => $it->interruptAfter(5);
		yield 'Fenced::interruptAfter, sync queue' => [[], fn () => $sync($interrupts, fn () => null), 0];
		yield 'Fenced::interruptAfter, sync queue, lost' => [[], fn () => $sync($interrupts, $lose), 0, $report];
		yield 'fenced.grace, sync queue, lost' =>
			[['redislock.fenced.grace' => 5], fn () => $sync(fn ($it) => $it, $lose), 0, $report];
		yield 'fenced.grace, sync queue, lost, the default' => [[], fn () => $sync(fn ($it) => $it, $lose), 0];
		yield 'Fenced::interruptAfter, off in php.ini' => [[], function ($test) use ($interrupts, $lose) {
			ini_set('redislock.interrupt', '0');
			$test->beforeApplicationDestroyed(fn () => ini_restore('redislock.interrupt'));
			return self::fencedJob($interrupts, fn () => $lose(self::runningJob()))($test);
		}, LostException::class, self::LOG_ONLY . 'redislock.interrupt is off'];
		$code = 'dispatch_sync(new App\Jobs\ScriptedJob(fn ($job) => [Cache::lock("a")->forceRelease(),'
			. ' $job->renewFence()], [(new RedisLock\Laravel\Fenced("a"))->interruptAfter(5)]));';
		yield 'Fenced::interruptAfter, the polyfill' =>
			[[], fn ($test) => $test->polyfillLogs([], $code, 'cannot interrupt'), 1];
	}

	private static function misplaced(): iterable
	{
		$probe = fn () => Cache::lock('a', 600)->get(fn () => Cache::forgetDriver()->lock('b', 600)->get());
		$reports = [
			'redislock.fence_write' => 'The setting redislock.fence_write is ignored',
			'redislock.servers' => 'The setting redislock.servers is ignored',
			'redislock.fenced.ttl' => 'The setting redislock.fenced.ttl is ignored',
			self::STORE . 'timeout' => 'The option "timeout" of the cache store "redislock" is ignored',
			self::STORE . 'replicas' => 'The option "replicas" of the cache store "redislock" is ignored',
			self::STORE . 'of_another_package' => null,
			'cache.stores.stock.servers' => 'The option "servers" of the cache store "stock" is ignored',
		];
		foreach ($reports as $key => $report) {
			yield "misplaced, $key" => [[$key => 1], $probe, true, $report];
		}
		yield 'misplaced, an empty value' => [['redislock.servers' => null], $probe, true];
		$config = function ($test): array {
			$test->app['env'] = 'local';
			return ['cache.stores.stock.servers' => 1];
		};
		yield 'misplaced, cache.stores.stock.servers on a laptop' => [$config, $probe, true];
		$servers = fn () => [self::STORE . 'servers' => "redis://127.0.0.1:{$_SERVER['TEST_REDIS_PORT']}"];
		$config = fn () => [self::CONNECTION . 'replicas' => 1] + $servers();
		yield 'connection.replicas, servers' => [$config, $probe, true, '"replicas" of the Redis connection "default"'];
		$config = fn () =>
			[self::CONNECTION . 'replicas' => 1, self::STORE . 'servers' => current($servers()) . '?replicas=0'];
		yield 'connection.replicas, servers with their own' => [$config, $probe, true];
		$onCache = ['database.redis.cache.replicas' => 1, 'cache.stores.dead' => null];
		yield "connection.replicas, the cache's connection" =>
			[$onCache, $probe, true, '"replicas" of the Redis connection "cache"'];
		$other = ['driver' => 'redislock', 'connection' => 'cache'];
		yield 'connection.replicas, the locks of another store' =>
			[$onCache + ['cache.stores.other' => $other], $probe, true];
		yield 'connection.replicas, both connections' =>
			[$onCache + [self::CONNECTION . 'replicas' => 1], fn () => Cache::lock('a', 10)->fence(), null];
		// A quorum refuses the option, and its nodes must not have replicas.
		$nodes = fn () => array_map(fn ($n) => "unix://{$_SERVER['TEST_WORK']}/$n", [1, 2, 3]);
		foreach (['a list' => $nodes, 'a string' => fn () => implode(',', $nodes())] as $form => $quorum) {
			$config = fn () => [self::CONNECTION . 'replicas' => 1, self::STORE . 'servers' => $quorum()];
			yield "connection.replicas, a quorum as $form" => [$config, fn () => Cache::lock('a', 10)->fence(), null];
		}
		// These are right for Laravel's own client, so the manual states that locks ignore them, and the log does not.
		$config = Arr::prependKeysWith(['timeout' => 0.5, 'max_retries' => 3, 'name' => 'app'], self::CONNECTION);
		yield 'connection.timeout, and other options that tune the client' => [$config, $probe, true];
		yield 'connection.ssl, without TLS' => [[self::CONNECTION . 'ssl' => ['verify_depth' => 1]], $probe, true];
		$tls = [
			'ciphers' => ['AES256-SHA', true],
			'crypto_method' => [STREAM_CRYPTO_METHOD_TLSv1_3_CLIENT, true],
			'min_proto_version' => [STREAM_CRYPTO_PROTO_TLSv1_3, true],
			'security_level' => [3, true],
			'verify_depth' => [1, true],
			'cafile' => [__FILE__, false],
		];
		foreach ($tls as $option => [$value, $isIgnored]) {
			$config = [self::CONNECTION . 'scheme' => 'tls', self::CONNECTION . 'ssl' => [$option => $value]];
			$probe = fn ($test) => str_contains(print_r($test->store()->client(), true), 'rediss://');
			yield "connection.ssl, $option" =>
				[$config, $probe, true, $isIgnored ? "The TLS option \"$option\"" : null];
		}
		$config = [self::CONNECTION . 'scheme' => 'tls', self::CONNECTION . 'ssl' => [
			'ciphers' => 'DEFAULT',
			'crypto_method' => STREAM_CRYPTO_METHOD_TLSv1_2_CLIENT | STREAM_CRYPTO_METHOD_TLSv1_3_CLIENT,
			'min_proto_version' => STREAM_CRYPTO_PROTO_TLSv1_2,
			'security_level' => 1,
			'verify_depth' => 1,
			'verify_peer' => false,
			'verify_peer_name' => false,
		]];
		yield 'connection.ssl, no stricter than redislock' => [$config, $probe, true];
		$config = [self::CONNECTION . 'scheme' => 'tls', self::CONNECTION . 'ssl' => ['passphrase' => 'secret']];
		yield 'connection.ssl, passphrase' => [$config, $probe, InvalidArgumentException::class];
	}

	public function testWhatOnlyDoctorCanFind(): void
	{
		$ids = fn () => array_column(app(Findings::class)->ofIgnoredSettings(), 'id');
		[$servers, $prefix] = $this->store()->clientArguments();
		$clients = [
			[[$servers, $prefix], []],
			[[str_replace(['127.0.0.1', '://'], ['localhost', '://app:secret@'], $servers), $prefix], []],
			[[$servers, 'own:'], ['prefix-differs']],
			[["unix://{$_SERVER['TEST_REDIS_SOCKET']}?db=5", $prefix], ['servers-differ']],
		];
		foreach ($clients as [$arguments, $expected]) {
			$this->app->instance(Client::class, new Client(...$arguments));
			$this->assertSame($expected, $ids());
		}
		// The store now differs from the last client only in its database.
		config([self::STORE . 'servers' => "unix://{$_SERVER['TEST_REDIS_SOCKET']}?db=4"]);
		Cache::forgetDriver('redislock');
		$this->assertSame(['servers-differ'], $ids());
	}

	public function testCodeWithoutALockDoesNotUseAMockOfTheConfiguration(): void
	{
		$task = app(Schedule::class)->call(fn () => null);
		$config = config();
		Config::shouldReceive('get')->andReturnUsing(function (string $key, $default = null) use ($config) {
			$this->warnings[] = $key;
			return $config->get($key, $default);
		});
		event(new JobProcessing('sync', new SyncJob($this->app, '{"job": "a", "data": []}', 'sync', 'default')));
		event(new CommandStarting('about', new ArrayInput([]), new NullOutput()));
		event(new ScheduledTaskStarting($task));
		Config::swap($config);
		$this->assertSame([], preg_grep('/^redislock/', $this->warnings));
	}

	/** A probe that returns what $observe sees while the path holds its lock. */
	private static function under(string $path, Closure $observe): Closure
	{
		return static fn (self $test): mixed => LockPaths::run($path, static fn (): mixed => $observe($test));
	}

	/** The same for a queued job, whose middleware gets its options from $options. */
	private static function fencedJob(Closure $options, Closure $observe): Closure
	{
		return static fn (self $test): mixed =>
			LockPaths::run($options(new Fenced('a')), static fn () => $observe($test));
	}

	private static function runningJob(): ScriptedJob
	{
		$frames = debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT);
		return Arr::first(array_column($frames, 'object'), static fn (object $one) => $one instanceof ScriptedJob);
	}

	/** A probe that tells whether every client that the path has used shows this text. */
	private static function clientsShow(string $path, string $shown): Closure
	{
		return self::under($path, static function (self $test) use ($shown): bool {
			$connection = (new ReflectionProperty($test->store(), 'locks'))->getValue($test->store());
			$clients = (new ReflectionProperty($connection, 'clients'))->getValue($connection);
			$shows = static fn (Client $client): bool => str_contains(print_r($client, true), $shown);
			return $clients !== [] && array_filter($clients, $shows) === $clients;
		});
	}

	/** Writes after a later holder of the lock "a" has used the database. */
	private static function writeLate(string $connection): string
	{
		(new FenceGuard(DB::connection('unlisted')->getPdo()))->claim('a', FenceGuard::MAX_FENCE);
		DB::connection($connection)->table('notes')->insert(['body' => 'late']);
		return 'written';
	}

	private static function onLaptop(self $test): array
	{
		$test->app['env'] = 'local';
		return ['cache.default' => 'database'];
	}

	/** @return list<string> the keys that these source files read from an array whose name ends like this */
	private static function keysReadBy(string $array, string ...$classes): array
	{
		$code = implode(array_map(static fn (string $class) =>
			file_get_contents(__DIR__ . "/../../src/$class.php"), $classes));
		preg_match_all("/$array\['(\w+)'\]/", $code, $keys);
		return array_values(array_unique($keys[1]));
	}

	/** @return list<int> the TTLs in seconds of this test's locks in a database of Redis */
	private function held(int $database = 0, string $prefix = ''): array
	{
		$redis = $this->redis($database);
		return array_map($redis->ttl(...), $redis->keys($this->key("$prefix*")));
	}

	private function doctorObjects(array $config, string ...$options): bool
	{
		$arguments = var_export(['arguments' => ['doctor', '--json', ...$options]], true);
		$code = 'config(' . var_export($config, true) . "); Artisan::call('redislock', $arguments);";
		$doctor = $this->phpProcess('-r', Process::EVALUATE, $code);
		$doctor->wait();
		$this->assertJson($doctor->output());
		return in_array('timeout-lease', array_column(json_decode($doctor->output(), true)['findings'], 'id'), true);
	}

	/** Runs the code twice in one process that has the polyfill, and counts the text in its log. */
	private function polyfillLogs(array $config, string $code, string $text): int
	{
		$code = 'config(' . var_export($config, true) . "); $code $code";
		$process = Process::withPolyfill($code, $this->environment());
		$this->assertSame(0, $process->wait(), $process->output());
		return substr_count((string) file_get_contents($this->environment()['TEST_LOG']), $text);
	}
}
