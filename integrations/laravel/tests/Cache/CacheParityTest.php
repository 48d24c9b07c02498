<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use DomainException;
use Illuminate\Console\CacheCommandMutex;
use Illuminate\Console\Command;
use Illuminate\Console\Scheduling\CacheSchedulingMutex;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Defer\DeferredCallbackCollection;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Tests\Support\ParityTestCase;

/** Every caller of a lock or a funnel in Laravel's cache, session and console components. */
final class CacheParityTest extends ParityTestCase
{
	#[DataProvider('clients')]
	public function testLocks(string $client): void
	{
		$this->redisClient = $client;
		$expected = [true, false, true, false, 'LockTimeoutException', true, false, 'DomainException', 7];
		$this->assertBoth($expected, fn () => [
			($lock = Cache::lock('a', 100))->get(),
			$lock->get(),
			$lock->isOwnedByCurrentProcess(),
			Cache::lock('a')->release(),
			self::attempt(fn () => Cache::lock('a')->block(0)),
			Cache::restoreLock('a', $lock->owner())->release(),
			$lock->release(),
			self::attempt(fn () => $lock->get(fn () => throw new DomainException())),
			Cache::lock('a', 100)->block(0, fn () => 7),
		]);
	}

	#[DataProvider('clients')]
	public function testALeaseOfAYear(string $client): void
	{
		$this->redisClient = $client;
		$this->assertBoth([true, 365, true], fn () => [
			($lock = Cache::lock('a', 365 * 86400))->get(),
			$this->days('a'),
			$lock->release(),
		]);
	}

	#[Group('since-13')]
	public function testRefresh(): void
	{
		$this->assertBoth([true, true, 40, true, 50, false, 50], fn () => [
			($lock = Cache::lock('a', 100))->get(),
			$lock->refresh(40 * 86400),
			$this->days('a'),
			Cache::restoreLock('a', $lock->owner())->refresh(50 * 86400),
			$this->days('a'),
			Cache::restoreLock('a', 'other')->refresh(60 * 86400),
			$this->days('a'),
		]);
		$this->assertDiffers('`refresh()`', 1, 2, function () {
			$lock = Cache::lock('b', 2 * 86400);
			$lock->get();
			$lock->refresh(86400);
			return $this->days('b');
		});
	}

	public function testLeasesWithoutAnEnd(): void
	{
		$days = fn (int $seconds) => Cache::lock("a$seconds", $seconds)->get() ? $this->days("a$seconds") : 'held';
		$this->assertDiffers('a TTL of 0', null, 1, fn () => $days(0));
		$negative = fn () => self::attempt(fn () => $days(-1));
		$this->assertDiffers('a negative TTL', null, 'InvalidArgumentException', $negative);
	}

	public function testAnOutage(): void
	{
		$this->assertDiffers('Redis is down', 'RedisException', 'ConnectionException', function () {
			Cache::getStore()->setLockConnection('dead');
			return self::attempt(fn () => Cache::lock('a', 100)->get());
		});
	}

	#[Group('since-12')]
	public function testTheFailoverStoreMovesOnDuringAnOutage(): void
	{
		$this->assertBoth([true, false], function () {
			config([
				'cache.stores.down' => ['lock_connection' => 'dead'] + config("cache.stores.$this->cacheStore"),
				'cache.stores.failover' => ['driver' => 'failover', 'stores' => ['down', 'array']],
			]);
			return [Cache::store('failover')->lock('a', 100)->get(), Cache::store('array')->lock('a', 100)->get()];
		});
	}

	#[Group('since-12')]
	public function testWrappers(): void
	{
		$this->assertBoth(array_fill(0, 3, [[false], ['full', 'in'], ['full'], 'in']), function () {
			config(['cache.stores.failover' => ['driver' => 'failover', 'stores' => [$this->cacheStore, 'array']]]);
			return array_map(fn ($cache) => [
				$cache->withoutOverlapping('a', fn () => [Cache::lock('a')->get()]),
				self::enter(Cache::store(), fn () => [self::enter($cache), self::enter($cache, limit: 2)]),
				self::enter($cache, fn () => [self::enter(Cache::store())]),
				self::enter($cache),
			], [Cache::memo(), Cache::tags('x'), Cache::store('failover')]);
		});
	}

	/**
	 * On both drivers, a funnel "mail-api" with five slots takes the locks "mail-api1" to "mail-api5", so an
	 * application must keep those names free. Our funnel serves its waiters in order, except on a quorum, or through
	 * memo(), tags() or a failover store.
	 */
	#[Group('since-12')]
	public function testFunnels(): void
	{
		$this->assertBoth(['DomainException', 'full', 'full', 'in', 'in'], fn () => [
			self::attempt(fn () => self::enter(Cache::store(), fn () => throw new DomainException())),
			// The timeout of an inner funnel reaches the failure callback of the outer one.
			self::enter(Cache::store(), fn () => Cache::funnel('api')->limit(1)->block(0)->then(fn () => 'in')),
			self::enter(Cache::store(), limit: 0),
			self::enter(Cache::store(), limit: 5000),
			Cache::funnel('api')->limit(1)->releaseAfter(now()->addYear())->then(fn () => 'in'),
		]);
	}

	#[Group('since-13')]
	public function testClearingLocks(): void
	{
		$this->assertBoth([true, true, 0, false], fn () => [
			Cache::lock('a')->get(),
			Cache::lock('a')->isLocked(),
			Artisan::call('cache:clear --locks'),
			Cache::lock('a')->isLocked(),
		]);
	}

	public function testFlexible(): void
	{
		$this->assertBoth(['first', 'third'], function () {
			$refresh = function (string $value) {
				$this->travel(60)->seconds();
				Cache::flexible('k', [10, 1000], fn () => $value);
				app(DeferredCallbackCollection::class)->invoke();
				return Cache::get('k');
			};
			$refresh('first');
			$whileHeld = Cache::lock('illuminate:cache:flexible:lock:k')->get(fn () => $refresh('second'));
			return [$whileHeld, $refresh('third')];
		});
	}

	public function testSessionBlocking(): void
	{
		$this->assertBoth(['held', 'LockTimeoutException', 'held'], function () {
			config(['session.driver' => 'array', 'session.cookie' => 's']);
			$id = str_repeat('a', 40);
			Route::get('/', fn () => Cache::lock("session:$id")->get() ? 'free' : 'held')
				->middleware(StartSession::class)->block(100, 0);
			$visit = function () use ($id) {
				$response = $this->call('GET', '/', cookies: ['s' => $id], server: ['HTTP_ACCEPT' => 'text/json']);
				return $response->exception ? class_basename($response->exception) : $response->getContent();
			};
			return [$visit(), Cache::lock("session:$id")->get($visit), $visit()];
		});
	}

	public function testIsolatedCommands(): void
	{
		$this->assertBoth([true, true, false, null, true], function () {
			$command = (new Command())->setName('import');
			$mutex = app(CacheCommandMutex::class);
			return array_map(fn ($step) => $mutex->$step($command), ['create', 'exists', 'create', 'forget', 'create']);
		});
	}

	public function testTheScheduler(): void
	{
		$this->assertBoth([[false, true, true, false, null, true], [false, true, true, false]], function () {
			$task = app(Schedule::class)->exec('true')->withoutOverlapping(60 * 24 * 90);
			$oneServer = app(CacheSchedulingMutex::class);
			$steps = ['exists', 'create', 'exists', 'create'];
			$now = now();
			return [
				array_map(fn ($step) => $task->mutex->$step($task), [...$steps, 'forget', 'create']),
				array_map(fn ($step) => $oneServer->$step($task, $now), $steps),
			];
		});
	}
}
