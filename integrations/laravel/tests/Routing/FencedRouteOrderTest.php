<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing;

use App\Http\CounterController;
use App\Models\Counter;
use App\Models\Member;
use Closure;
use Illuminate\Auth\Middleware\Authenticate;
use Illuminate\Auth\Middleware\AuthenticateWithBasicAuth;
use Illuminate\Auth\Middleware\Authorize;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Routing\Middleware\SubstituteBindings;
use Illuminate\Routing\Middleware\ThrottleRequests;
use Illuminate\Routing\Middleware\ValidateSignature;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Gate;
use Illuminate\Support\Facades\Route;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Tests\Support\RouteTestCase;

/** Where FencedRoute runs among the other middleware, and which orders it refuses. */
final class FencedRouteOrderTest extends RouteTestCase
{
	public function testAPolicyIsAskedUnderTheLock(): void
	{
		$this->prepare()->actingAs(Member::find(1))->route(others: ['auth', 'can:add,counter']);
		Gate::define('add', static fn (Member $user, Counter $one) => $one->is($user->counter) && $one->n === 0);
		$this->postJson('/3')->assertNotFound();
		$this->assertSame([0], $this->column('SELECT COUNT(*) FROM redislock_fences WHERE fence > 0'));
		$this->meanwhile = 'UPDATE counters SET n = 10 WHERE id = 1';
		$this->postJson('/1')->assertForbidden();
		$this->assertCounters(10, 0);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testASwitchOfTenantsMustComeFirst(bool $isDatabase): void
	{
		$this->prepare()->withoutExceptionHandling();
		config(['database.connections.tenant' => config('database.connections.main')]);
		$switch = static fn (string $to) => $isDatabase ? DB::setDefaultConnection($to) : Cache::setPrefix($to);
		$hook = self::hook(static fn () => $switch('tenant'));
		Route::apiResource('counters', CounterController::class)->middleware(['api', $hook]);
		$this->assertThrows(fn () => $this->putJson('/counters/1'), LogicException::class, 'prependToPriorityList');
		$switch('main');
		app(Kernel::class)->addToMiddlewarePriorityBefore(SubstituteBindings::class, $hook);
		$this->putJson('/counters/1')->assertContent('1');
	}

	public function testALaterSwitchMayOnlyLeadToAListedConnection(): void
	{
		$switch = self::hook(static fn ($request) => DB::setDefaultConnection($request->query('to')));
		$this->prepare()->route(action: fn () => $this->addTooLate(), others: [$switch]);
		config(['redislock.fence_connections' => ['main', 'second']]);
		$this->postJson('/1?to=second')->assertInternalServerError()->assertSee('its lock has failed');
		$this->assertRefused('/1?to=unlisted', 'switched the default database connection');
		$this->assertCounters(10, 0);
	}

	#[TestWith(['cache.prefix'])]
	#[TestWith(['database.redis.options.prefix'])]
	public function testASettingThatComesTooLateForTheLocksStore(string $setting): void
	{
		$this->prepare()->route(others: [self::hook(static fn () => config([$setting => 'tenant']))]);
		$this->assertRefused('/1', 'switched the settings of the cache');
	}

	public function testAGuestIsRefusedBeforeTheLockAfterTheRemedy(): void
	{
		$class = AuthenticateWithBasicAuth::class;
		$this->prepare()->route(others: [$class]);
		config(['app.key' => str_repeat('k', 32)]);
		// bootstrap/app.php imports neither class, and PHP would accept a short name in silence.
		$this->assertRefused('/1', 'prependToPriorityList(' . SubstituteBindings::class . "::class, $class::class)");
		app(Kernel::class)->addToMiddlewarePriorityBefore(SubstituteBindings::class, $class);
		$this->assertTrue(Cache::lock('counter:1', 60)->get());
		$this->withExceptionHandling()->postJson('/1')->assertUnauthorized();
	}

	public function testAChangedOrderIsRefusedBeforeAnyMiddlewareRuns(): void
	{
		$this->prepare();
		Route::middlewareGroup('locked', [FencedRoute::using('a')]);
		Route::aliasMiddleware('fenced', FencedRoute::class);
		foreach ([FencedRoute::using('a'), 'locked', 'fenced:a'] as $lock) {
			Route::post('/', static fn () => 'ok')
				->middleware([$lock, self::hook(static fn () => null), 'api', 'auth']);
			$this->assertRefused('/', 'would change the order');
		}
	}

	public function testALaterListenerCanAddMiddlewareAndThatOrderIsCheckedToo(): void
	{
		$this->prepare()->actingAs(Member::find(1));
		Route::post('/', static fn () => 'ok')->middleware(['precognitive', FencedRoute::using('a')]);
		Route::matched(static fn ($event) => $event->route->middleware([self::hook(static fn () => null), 'auth']));
		$this->withPrecognition()->assertRefused('/', 'would change the order');
	}

	public function testTheLookUpDoesNotOvertakeACheck(): void
	{
		$this->prepare();
		Route::post('/{counter}', static fn (Counter $counter) => 'ok')->missing(static fn () => response('secret'))
			->middleware([FencedRoute::using('a:{counter}'), self::hook(static fn () => abort(403)), 'api']);
		$this->assertRefused('/9', 'would look up its models ahead');
	}

	public function testItCannotBeGlobal(): void
	{
		$this->prepare();
		app(Kernel::class)->pushMiddleware(FencedRoute::using('a'));
		$this->assertRefused('/', 'cannot be a global middleware');
	}

	public function testRandomListsKeepTheirOrderOrAreRefused(): void
	{
		$this->prepare()->withoutExceptionHandling();
		$random = new Randomizer(new Mt19937((int) (getenv('TEST_SEED') ?: 1)));
		$some = static fn (array $all) => array_slice($random->shuffleArray($all), $random->getInt(0, count($all)));
		$before = [Authenticate::class, AuthenticateWithBasicAuth::class];
		$under = [SubstituteBindings::class, Authorize::class];
		$all = [...$before, ...$under, StartSession::class, ThrottleRequests::class, ValidateSignature::class];
		$all = [...$all, 'tenant', 'locale'];
		$laravels = app(Kernel::class)->getMiddlewarePriority();
		$accepted = 0;
		for ($round = 0; $round < 600; $round++) {
			$priority = $round % 2 === 0 ? $laravels : $some([...$all, FencedRoute::class]);
			app(Kernel::class)->setMiddlewarePriority($priority);
			$others = $some($all);
			$place = $random->getInt(0, count($others));
			$listed = [...array_slice($others, 0, $place), FencedRoute::using('a'), ...array_slice($others, $place)];
			$case = json_encode(compact('listed', 'priority'));
			$control = $this->trace($others);
			try {
				$trace = $this->trace($listed);
			} catch (LogicException $refusal) {
				$this->assertStringContainsString('priority', $refusal->getMessage(), $case);
				$followsManual = $priority === $laravels && $place === count($others)
					&& !in_array(AuthenticateWithBasicAuth::class, $others, true);
				$this->assertFalse($followsManual, $case);
				continue;
			}
			$this->assertSame(array_keys($control), array_keys($trace), $case);
			$this->assertSame([], array_intersect($before, array_keys($trace, true)), $case);
			$this->assertSame([], array_intersect($under, array_keys($trace, false)), $case);
			$accepted++;
		}
		$this->assertGreaterThan(150, $accepted);
	}

	/** @return array<string, bool> whether each middleware ran under the lock, in the order in which they ran */
	private function trace(array $middleware): array
	{
		$trace = [];
		foreach (array_diff($middleware, [FencedRoute::using('a')]) as $name) {
			app()->instance($name, static function ($request, Closure $next) use ($name, &$trace) {
				$trace[$name] = Fences::holder('a') !== null;
				return $next($request);
			});
		}
		Route::post('/', static fn () => 'ok')->middleware($middleware);
		$this->postJson('/')->assertOk();
		return $trace;
	}
}
