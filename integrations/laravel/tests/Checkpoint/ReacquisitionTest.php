<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Checkpoint;

use App\Models\Counter;
use Closure;
use Illuminate\Database\UniqueConstraintViolationException;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Http;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\HasFence;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use RedisLock\Mutex;
use RedisLock\Pdo\FenceGuard;

/** Only a rival stops work that has lost its lock. The tests of redislock/common have the other deployments. */
final class ReacquisitionTest extends RunTestCase
{
	private const NAME = 'counter:1';

	protected function setUp(): void
	{
		parent::setUp();
		Http::fake();
		$this->collectReports();
		$this->redis()->rawCommand('ACL', 'SETUSER', $this->id, 'on', '>secret', '~*', '+@all');
		$this->beforeApplicationDestroyed(fn () => $this->redis()->rawCommand('ACL', 'DELUSER', $this->id));
		$dsn = str_replace('://', "://$this->id:secret@", $this->store()->clientArguments()[0]);
		config(['cache.stores.redislock.servers' => $dsn]);
		Cache::forgetDriver('redislock');
	}

	public function testAJobARouteAndACallbackFinishUnderTheirLock(): void
	{
		$this->useDatabase('sqlite');
		$work = function (): int {
			$counter = Counter::find(1);
			$this->lose();
			self::send();
			$this->assertFalse(Cache::lock(self::NAME, 5)->get(), 'a later rival stays out');
			return self::add($counter);
		};
		Route::post('/pay', static fn () => $work())->middleware(FencedRoute::class . ':' . self::NAME);
		$this->assertSame(1, self::fenced($work));
		$this->assertSame(2, $this->runSynchronously($work, [Fenced::writes(self::NAME)]));
		$this->post('/pay')->assertOk()->assertContent('3');
		$this->assertFalse($this->store()->client()->inspect(self::NAME)['held']);
		$log = (string) file_get_contents($this->environment()['TEST_LOG']);
		$this->assertSame(3, substr_count($log, 'was lost, and Redis has no record of another holder'));
	}

	public function testTheFencingTokenAndTheMinimumHoldStayThoseOfTheFirstAcquisition(): void
	{
		$job = new class {
			use HasFence;
		};
		(new Fenced(self::NAME))->fenceWrites(false)->holdAtLeast(60)->handle($job, function () use ($job): void {
			$first = $job->fence();
			usleep(200_000);
			$this->lose();
			$this->assertSame($first, $job->fence());
			$this->assertGreaterThan($first, $this->store()->client()->inspect(self::NAME)['fence']);
		});
		$left = $this->redis()->pttl($this->key(self::NAME));
		$this->assertTrue($left > 0 && $left <= 59_850, "$left ms are left");
	}

	#[TestWith(['takes'])]
	#[TestWith(['breaks'])]
	public function testARivalThatRecordsNoTokenStopsTheWork(string $rival): void
	{
		$this->useDatabase('sqlite');
		$work = function () use ($rival): void {
			$counter = Counter::find(1);
			$lock = self::heldLock();
			if ($rival === 'takes') {
				$this->redis()->del($this->key(self::NAME));
				Cache::lock(self::NAME, 5)->get($this->addTenElsewhere(...));
			} else {
				Cache::lock(self::NAME)->forceRelease();
			}
			$lock->renew();
			self::add($counter);
		};
		$this->assertThrows(static fn () => self::fenced($work), LostException::class);
		$this->assertCounters($rival === 'takes' ? 10 : 0, 0);
	}

	public function testWithoutARivalTheCallerGetsTheDatabasesOwnError(): void
	{
		$this->useDatabase('sqlite');
		$fail = fn (Closure $meanwhile) => fn () => self::fenced(function () use ($meanwhile): void {
			Counter::find(1);
			$this->redis()->del($this->key(self::NAME));
			try {
				DB::table('counters')->insert(['id' => 1, 'n' => 0, 'writes' => 0]);
			} finally {
				$meanwhile();
			}
		});
		$this->assertThrows($fail(static fn () => null), UniqueConstraintViolationException::class);
		$this->assertThrows($fail(static fn () => Cache::lock(self::NAME, 5)->get(time(...))), LostException::class);
		$this->assertThrows($fail($this->overtake(...)), LostException::class);
	}

	#[TestWith(['mysql'])]
	public function testTheSearchForARivalKeepsTheResultsOfTheLastStatement(string $kind): void
	{
		$this->useDatabase($kind);
		$this->assertSame([2, 1], self::fenced(function (): array {
			DB::select('SELECT SQL_CALC_FOUND_ROWS id FROM counters LIMIT 1');
			$this->lose();
			return [DB::scalar('SELECT FOUND_ROWS()'), self::add()];
		}));
	}

	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testASuccessorThatRedisHasForgottenStillStopsTheWork(string $kind): void
	{
		$this->useDatabase($kind);
		$work = function (): void {
			Counter::find(1);
			$this->overtake();
			$this->lose();
			self::send();
		};
		$this->assertThrows(static fn () => self::fenced($work), LostException::class);
		Http::assertNothingSent();
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testInAnOutageTheFenceTableDecides(string $kind): void
	{
		$this->useDatabase($kind);
		$this->inOutage(function (Closure $outage): void {
			$outage();
			self::send();
			$this->assertSame(1, DB::transaction(static fn () => self::add()), 'it began before the first query');
			self::send();
			$this->overtake();
			self::send();
		});
		Http::assertSentCount(2);

		$this->inOutage(fn (Closure $outage) => DB::transaction(function () use ($outage): void {
			$fence = (int) self::heldLock()->fence();
			Counter::find(1);
			$outage();
			self::send();
			$this->database->pdo->beginTransaction();
			(new FenceGuard($this->database->pdo))->check(self::NAME, $fence + 1);
			$this->database->pdo->commit();
			self::send();
		}));
		Http::assertSentCount(3);
	}

	/**
	 * A job that has lost its slot of atMost() goes on if another slot is free. While Redis is down, it only goes on if
	 * another lock fences its writes.
	 */
	public function testASlotOfAtMostOnlyOutlastsAnOutageInFencedWork(): void
	{
		$this->useDatabase('sqlite');
		$inSlot = static fn (Closure $work) => (new Fenced('slot'))->expireAfter(1)->atMost(5)->run($work);
		$this->inOutage(fn (Closure $outage) => $inSlot(function () use ($outage): void {
			$outage();
			usleep(100_000);
			self::add();
			$this->overtake();
			self::send();
		}));
		$this->assertCounters(11, 0);

		$unfenced = function (): void {
			$this->redis()->rawCommand('ACL', 'SETUSER', $this->id, '-evalsha', '-eval');
			$this->until(static fn () => Fenced::checkpoint());
		};
		$this->assertThrows(static fn () => $inSlot($unfenced), LostException::class);
	}

	/** Asserts that the work is stopped. Its argument begins the outage, and returns when the lease has ended. */
	private function inOutage(Closure $work): void
	{
		$outage = function (): void {
			$lock = self::heldLock();
			$this->redis()->rawCommand('ACL', 'SETUSER', $this->id, '-evalsha', '-eval');
			$this->until(static fn () => !$lock->isHeld());
		};
		$run = static fn () => Fenced::writes(self::NAME)->expireAfter(1)->run(static fn () => $work($outage));
		$this->assertThrows($run, LostException::class);
		$this->redis()->rawCommand('ACL', 'SETUSER', $this->id, '+evalsha', '+eval');
	}

	/** Redis forgets the lock, and the holder's next renewal notices that. */
	private function lose(): void
	{
		$lock = self::heldLock();
		$this->redis()->del($this->key(self::NAME));
		$this->assertFalse($lock->renew());
	}

	private static function heldLock(): Mutex
	{
		return Fences::of(Fences::holder(self::NAME), self::NAME);
	}

	private static function send(): void
	{
		Http::get('http://gateway.test');
	}
}
