<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing;

use App\Http\CounterController;
use App\Jobs\DoubleCounter;
use App\Models\Counter;
use App\Models\Member;
use DomainException;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Testing\DatabaseTransactionsManager;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Gate;
use Illuminate\Support\Facades\Route;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Common\Support\Holder;
use RedisLock\FailureException;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\HasFence;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\RouteTestCase;
use RedisLock\NotAcquiredException;
use RedisLock\Tests\Support\Php;
use RedisLock\LostException;
use Symfony\Component\HttpKernel\Exception\HttpException;

/** What a controller under FencedRoute stores, and what its client gets. */
final class FencedRouteTest extends RouteTestCase
{
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testTheControllerGetsTheCurrentRow(string $kind): void
	{
		$this->prepare($kind)->route();
		$this->meanwhile = 'UPDATE counters SET n = n + 10 WHERE id = 1';
		$this->postJson('/1')->assertContent('11');
		$this->postJson('/01')->assertContent('12');
		$this->assertSame([1], $this->column('SELECT COUNT(*) FROM redislock_fences WHERE fence > 0'));
	}

	public function testABusyLock(): void
	{
		$this->prepare()->route();
		$reports = $this->collectReports();
		$this->assertTrue(Cache::lock('counter:1', 60)->get());
		$this->postJson('/01')->assertConflict()->assertHeader('Retry-After', '1')->assertDontSee('counter:1');
		$this->postJson('/2')->assertOk();
		$this->assertCounters(0, 1);
		$this->assertCount(0, $reports);
	}

	public function testAFailureOfRedis(): void
	{
		$this->prepare()->route();
		$reports = $this->collectReports();
		config(['cache.stores.redislock.servers' => "unix://{$_SERVER['TEST_WORK']}/no-redis"]);
		$this->postJson('/1')->assertServiceUnavailable();
		$this->assertInstanceOf(FailureException::class, $reports[0]);
		$this->assertCounters(0, 0);
	}

	#[TestWith(['pgsql', false])]
	#[TestWith(['mysql', false])]
	#[TestWith(['sqlite', true])]
	public function testARejectedWrite(string $kind, bool $isSwallowed): void
	{
		$add = $this->addTooLate(...);
		$this->prepare($kind)->route('counter:1', action: fn () => $isSwallowed ? rescue($add, 'ok', false) : $add());
		$reports = $this->collectReports();
		$this->postJson('/1')->assertInternalServerError()->assertHeaderMissing('Retry-After');
		$this->assertCounters(10, 0);
		$this->assertCount(1, $reports);
		$this->assertThrows(fn () => $this->withoutExceptionHandling()->postJson('/1'), HttpException::class, 'partly');
	}

	/** A client may repeat a request after a 503. */
	#[TestWith([true, 500, 11])]
	#[TestWith([false, 503, 10])]
	public function testOnlyALossBeforeTheControllerGets503(bool $isInController, int $status, int $stored): void
	{
		$early = self::hook(fn () => $isInController ? null : $this->addTooLate());
		$this->prepare()->route('counter:1', action: fn () => [self::add(), $this->addTooLate()], others: [$early]);
		$this->postJson('/1')->assertStatus($status);
		$this->assertCounters($stored, 0);
	}

	public function testACheckpointStopsTheController(): void
	{
		$this->prepare()->route('counter:1', action: function (): void {
			Cache::lock('counter:1')->forceRelease();
			$limit = time() + 10;
			$this->until(static fn (): bool => DB::scalar('SELECT 1') && time() > $limit);
		})->can('add');
		Gate::define('add', static fn (?Member $user) => true);
		config(['redislock.fenced.lease' => 1]);
		$response = $this->postJson('/1')->assertInternalServerError();
		$this->assertInstanceOf(LostException::class, $response->exception->getPrevious());
	}

	public function testTheControllersOwnExceptionIsRenderedAndReportedOnce(): void
	{
		$this->prepare()->route('counter:1', action: static fn () => throw new DomainException());
		$reports = $this->collectReports();
		app(ExceptionHandler::class)->renderable(static fn (DomainException $problem) => response('', 402));
		$this->postJson('/1')->assertPaymentRequired();
		$this->assertCount(1, $reports);
		$this->assertThrows(fn () => $this->withoutExceptionHandling()->postJson('/1'), DomainException::class);
	}

	public function testABusyInnerLockIsNoConflict(): void
	{
		$inner = static fn () => Fenced::writes('counter:2')->waitFor(0)->run(static fn () => null);
		$this->prepare()->route(action: static fn (Counter $counter) => [self::add($counter), $inner()]);
		app(ExceptionHandler::class)->renderable(static fn (NotAcquiredException $problem) => response('', 409));
		$reports = $this->collectReports();
		$this->postJson('/2')->assertInternalServerError();
		$this->assertTrue(Cache::lock('counter:2', 60)->get());
		$this->assertThrows($inner, NotAcquiredException::class);
		$this->postJson('/1')->assertInternalServerError();
		$this->assertSame(['LogicException', 'NotAcquiredException'], array_map(class_basename(...), [...$reports]));
	}

	public function testMistakesAreRefusedOnTheFirstRequest(): void
	{
		$this->prepare();
		$this->route('a:{counter.n}', '/raw/{counter}', static fn ($counter) => 'ok');
		$this->route('a:{counter.typo}', '/typo/{counter}');
		$this->route('a:{@user}', '/guest/{counter}');
		$this->route(uri: '/twice/{counter}')->middleware(FencedRoute::using('b'));
		$this->route(uri: '/field/{counter:n}', action: static fn ($number) => 'ok');
		$resolve = self::hook(static fn ($request) => $request->route()->setParameter('counter', Counter::find(2)));
		$this->route(uri: '/late/{counter}', action: static fn ($counter) => 'ok', others: [$resolve]);
		$this->route(uri: '/early/{counter}', early: [$resolve]);
		$this->route(uri: '/page/{counter}')->action['livewire_component'] = 'counter';
		$messages = ['raw' => '{counter.n} has no value', 'typo' => 'has no value', 'guest' => 'has no value',
			'twice' => 'exactly once', 'early' => 'from before the lock', 'late' => 'has replaced',
			'field' => 'type-hint its model', 'page' => 'Livewire'];
		foreach ($messages as $path => $message) {
			$this->assertRefused("/$path/1", $message);
		}
		app(Kernel::class)->setMiddlewarePriority([]);
		$this->assertRefused('/typo/1', 'bound before the lock');
		$this->assertCounters(0, 0);
	}

	public function testControllerMiddlewareInAnApplicationsOwnTest(): void
	{
		$this->prepare('mysql');
		config(['cache.default' => 'array']);
		DB::setTransactionManager(app()->instance('db.transactions', new DatabaseTransactionsManager(['main'])));
		DB::beginTransaction();
		Model::shouldBeStrict();
		$this->beforeApplicationDestroyed(static fn () => Model::shouldBeStrict(false));
		Route::apiResource('counters', CounterController::class)->middleware('api');
		$this->actingAs(new Member())->putJson('/counters/1')->assertContent('1');
		$this->actingAs(Member::forceCreate(['id' => 2]))->putJson('/counters/1')->assertContent('2');
		$this->assertTrue(Cache::lock('counter:1', 60)->get());
		$this->putJson('/counters/1')->assertConflict();
		$this->getJson('/counters/1')->assertContent('2');
	}

	public function testTheLabelNamesTheRoute(): void
	{
		$label = static fn () => Holder::find(Cache::getStore()->client(), 'counter:1')->label;
		$this->prepare()->route(action: $label);
		$this->postJson('/1')->assertContent('POST /{counter}');
	}

	public function testPrecognitionTakesNoLock(): void
	{
		$this->prepare()->route();
		$this->route(uri: '/form/{counter}', others: ['precognitive']);
		$this->assertTrue(Cache::lock('counter:1', 60)->get());
		$this->withPrecognition()->postJson('/1')->assertConflict();
		$this->postJson('/form/1')->assertSuccessfulPrecognition();
	}

	public function testOnlyATestsSyncQueueWaitsForTheRoute(): void
	{
		$this->prepare()->withoutExceptionHandling()->route(action: static function (Counter $counter): void {
			DoubleCounter::dispatch($counter)->chain([new DoubleCounter($counter)]);
			self::add($counter);
		});
		$this->route('counter:{one}', '/now/{one}', static fn (Counter $one) => DoubleCounter::dispatchSync($one));
		config(['queue.default' => 'sync']);
		$this->postJson('/1')->assertOk();
		$this->assertCounters(4, 0);
		$this->postJson('/1')->assertOk();
		$this->assertThrows(fn () => $this->postJson('/now/1'), LogicException::class, 'route POST /now/{one}');
		$this->useEnvironment('production');
		$this->assertThrows(fn () => $this->postJson('/1'), LogicException::class, 'already held by the route');
		$this->assertCounters(20, 0);
	}

	public function testAJobThatAnEarlierTestGaveAFenceIsNotTheRoutesHolder(): void
	{
		$this->prepare()->withoutExceptionHandling()->route(action: static function (Counter $counter): void {
			DoubleCounter::dispatch($counter);
			self::add($counter);
		});
		config(['queue.default' => 'sync']);
		$earlier = new class {
			use HasFence;
		};
		$earlier->withFence(1, 'counter:1');
		$this->postJson('/1')->assertOk();
		$this->assertCounters(2, 0);
	}

	public function testAControllerUnderAnApplicationsOwnMiddlewareIsNotStopped(): void
	{
		$this->prepare();
		$lock = Fenced::writes('counter:1')->expireAfter(1);
		Route::aliasMiddleware('own', static fn ($request, $next) => $lock->run(static fn () => $next($request)));
		Route::post('/own', function (): int {
			Cache::lock('counter:1')->forceRelease();
			$this->until(static fn (): bool => Fences::holder('counter:1') === null);
			return Counter::count();
		})->middleware('own');
		$this->postJson('/own')->assertContent('2');
	}

	public function testTheNextRequestInheritsNoLastCheck(): void
	{
		$switch = self::hook(static fn () => Cache::setPrefix('tenant'));
		$this->prepare()->route(others: [$switch, self::hook(static fn () => abort(403))]);
		Route::get('/', static fn () => self::add());
		$this->postJson('/1')->assertForbidden();
		$this->getJson('/')->assertContent('1');
	}

	#[TestWith(['a feature test without the extension'])]
	#[TestWith(['the polyfill'])]
	public function testWithoutTheExtension(string $setUp): void
	{
		$this->useDatabase('sqlite');
		$code = <<<'CODE'
			config(['database.default' => 'sqlite']);
			Route::get('/{counter}', function (App\Models\Counter $counter) {
				if (request('overtaken')) {
					(new PDO('sqlite:' . getenv('TEST_SQLITE')))->exec('UPDATE redislock_fences SET fence = fence + 1');
				}
				$counter->n++;
				$counter->save();
			})->middleware(['api', RedisLock\Laravel\FencedRoute::using('counter:{counter}', wait: 0)]);
			$held = tap(Cache::lock('counter:2', 60))->get();
			foreach (['/1', '/2', '/3', '/1?overtaken=1', '/1'] as $path) {
				$request = Request::create($path, server: ['HTTP_ACCEPT' => 'application/json']);
				echo app(Illuminate\Contracts\Http\Kernel::class)->handle($request)->getStatusCode(), ' ';
			}
			CODE;
		$variables = ['TEST_SQLITE' => $this->database->name];
		$process = $setUp === 'the polyfill' ? Process::withPolyfill($code, $variables) : new Process(
			[...Php::without('redislock'), '-r', Process::EVALUATE, $code],
			$_SERVER['TEST_APPLICATION'],
			['CACHE_STORE' => 'array'] + $variables + getenv(),
		);
		$this->assertSame([0, '200 409 404 500 200 '], [$process->wait(), $process->output()]);
		$this->assertCounters(2, 0);
	}

	public function testTheRequestWaitsForTheLock(): void
	{
		$this->prepare();
		Route::post('/', static fn () => 'ok')->middleware(FencedRoute::using('a', wait: 60));
		// This outlasts the default wait.
		$this->assertTrue(Cache::lock('a', 3)->get());
		$this->postJson('/')->assertOk();
	}

	public function testATestWithoutALockCanMockTheRouter(): void
	{
		Route::get('/', static fn () => [Route::has('register')]);
		// Resolve what needs the real router, as an earlier request would have.
		$this->getJson('/')->assertContent('[false]');
		Route::shouldReceive('has')->andReturn(true);
		$this->getJson('/')->assertContent('[true]');
	}
}
