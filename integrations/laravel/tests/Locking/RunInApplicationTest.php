<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use Illuminate\Auth\Authenticatable;
use Illuminate\Contracts\Auth\Authenticatable as User;
use Illuminate\Contracts\Events\ShouldHandleEventsAfterCommit;
use Illuminate\Routing\Middleware\SubstituteBindings;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Route;
use Illuminate\Support\Facades\Schedule;
use LogicException;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Reload\StaleModelException;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use RedisLock\Pdo\StaleFenceException;

/**
 * Everyday code that calls Fenced::run(). It runs on MySQL, whose snapshots turn a mistake into a lost update.
 * The tests that begin with "Warned" lose an update, as the manual says in bold.
 */
final class RunInApplicationTest extends RunTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('mysql');
	}

	public function testARouteModelThatIsRefreshed(): void
	{
		$this->route(function (Counter $counter): int {
			$this->addTenElsewhere();
			return self::fenced(static fn () => DB::transaction(static fn () => self::add($counter->refresh())));
		});
		$this->getJson('/1')->assertOk()->assertContent('11');
		$this->assertCounters(11, 0);
	}

	public function testARouteModelThatIsNotRefreshedIsRefused(): void
	{
		$this->route(function (Counter $counter): int {
			$this->addTenElsewhere();
			return self::fenced(static fn (): int => self::add($counter));
		});
		$this->getJson('/1')->assertServerError();
		$this->assertCounters(10, 0);
	}

	public function testTheSignedInUserFromBeforeTheLockIsRefused(): void
	{
		$user = new class () extends Counter implements User {
			use Authenticatable;

			protected $table = 'counters';
		};
		Auth::setUser($user->newQuery()->find(1));
		$this->addTenElsewhere();
		$saves = static fn () => self::fenced(static fn (): int => self::add(auth()->user()));
		$this->assertThrows($saves, StaleModelException::class);
		$this->assertCounters(10, 0);
	}

	public function testATransactionThatWasBegunWithSqlReadsCurrentRows(): void
	{
		// Newer versions of MariaDB would refuse the write themselves. MySQL has no such setting.
		rescue(static fn () => DB::statement('SET innodb_snapshot_isolation = OFF'), report: false);
		DB::unprepared('START TRANSACTION');
		Counter::find(2);
		$this->recordEarlierHolder('counter:1');
		$this->addTenElsewhere();
		self::fenced(self::add(...));
		DB::unprepared('COMMIT');
		$this->assertCounters(11, 0);
	}

	public function testAFailedRequestLeavesNothingForTheNextOne(): void
	{
		$this->route(fn () => self::fenced(fn () => DB::transaction(fn () => match (request('how')) {
			'overtaken' => [Cache::lock('counter:1')->forceRelease(), $this->addTooLate()],
			'invalid' => [self::add(), request()->validate(['cents' => 'required'])],
			default => self::add(),
		})));
		$this->getJson('/1?how=overtaken')->assertServiceUnavailable();
		$this->getJson('/1?how=invalid')->assertUnprocessable();
		$this->getJson('/1')->assertContent('11');
		$this->assertCounters(11, 0);
	}

	public function testACommandGoesOnAfterAnOvertakenItem(): void
	{
		$reports = $this->collectReports();
		$overtaken = $this->addTooLate(...);
		$command = static function () use ($overtaken): void {
			foreach (Counter::lazyById(1) as $counter) {
				$work = $counter->id === 1 ? $overtaken : static fn (): int => self::add($counter->refresh());
				rescue(static fn (): int => self::fenced($work, $counter->id));
			}
		};
		Artisan::command('credit', fn () => $command());
		$this->assertSame(0, Artisan::call('credit'));
		$this->assertSame([LostException::class], array_map(get_class(...), [...$reports]));
		$this->assertCounters(10, 1);
	}

	public function testAScheduledTaskFollowsAnOvertakenOne(): void
	{
		$reports = $this->collectReports();
		Schedule::call(fn (): int => self::fenced($this->addTooLate(...)))->name('first')->withoutOverlapping();
		Schedule::call(static fn (): int => self::fenced(self::add(...)))->name('second')->withoutOverlapping();
		Artisan::call('schedule:run');
		$this->assertSame([LostException::class], array_map(get_class(...), [...$reports]));
		$this->assertCounters(11, 0);
	}

	public function testAListenerInsideATransactionIsRefused(): void
	{
		Event::listen('paid', static fn (): int => self::fenced(self::add(...)));
		$this->assertThrows($this->payInTransaction(...), LogicException::class, 'inside a transaction');
		$this->assertCounters(10, 0);
	}

	public function testAListenerThatWaitsForTheCommit(): void
	{
		$listener = new class () implements ShouldHandleEventsAfterCommit {
			public function handle(): void
			{
				Fenced::writes('counter:1')->run(static function (): void {
					$counter = Counter::find(1);
					$counter->forceFill(['n' => $counter->n + 1])->save();
				});
			}
		};
		Event::listen('paid', [$listener::class, 'handle']);
		$this->payInTransaction();
		$this->assertCounters(11, 1);
	}

	public function testAModelObserver(): void
	{
		Counter::updated(static fn (Counter $counter): int => $counter->id === 2 ? self::fenced(self::add(...)) : 0);
		self::add(Counter::find(2));
		$this->assertCounters(1, 1);
	}

	/** run() releases its lock, and does not commit that transaction. */
	public function testATransactionThatTheCallbackLeftOpenIsStillChecked(): void
	{
		self::fenced(static function (): void {
			DB::beginTransaction();
			self::add(Counter::find(2));
		});
		$this->overtake();
		$this->assertThrows(static fn () => DB::commit(), StaleFenceException::class);
		$this->assertCounters(10, 0);
	}

	public function testAFencedJobCatchesALossAndTwoMoreJobsFollow(): void
	{
		$catches = function (): void {
			$this->assertThrows(fn () => self::fenced($this->addTooLate(...)), LostException::class);
			self::add(Counter::find(2));
		};
		dispatch(new ScriptedJob($catches, [Fenced::writes('counter:2')]));
		dispatch(new ScriptedJob(static fn (): int => self::add(), [Fenced::writes('counter:1')]));
		dispatch(new ScriptedJob(static fn (): int => self::fenced(self::add(...)), []));
		$this->runNextJob();
		$this->runNextJob();
		$this->runNextJob();
		$this->assertCounters(12, 1);
	}

	private function route(Closure $controller): void
	{
		Route::get('/{counter}', static function (Counter $counter) use ($controller): mixed {
			try {
				return $controller($counter);
			} catch (LostException) {
				abort(503);
			}
		})->middleware(SubstituteBindings::class);
	}

	private function payInTransaction(): void
	{
		DB::transaction(function (): void {
			self::add(Counter::find(2));
			$this->addTenElsewhere();
			event('paid');
		});
	}
}
