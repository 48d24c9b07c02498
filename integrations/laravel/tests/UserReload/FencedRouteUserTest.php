<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\UserReload;

use App\Models\Counter;
use App\Models\Member;
use Illuminate\Auth\GenericUser;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Gate;
use Illuminate\Support\Facades\Log;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Support\RouteTestCase;
use ReflectionProperty;

/** How FencedRoute reloads the users that were resolved before its lock. */
final class FencedRouteUserTest extends RouteTestCase
{
	public function testTheUserIsReloadedWithItsRelationsAndKeepsUnsavedChanges(): void
	{
		$this->prepare()->route('counter:{@user.counter}', '/me', static function (): array {
			$user = auth()->user();
			return [$user->credits, $user->counter->notes->count(), $user->note];
		});
		$this->actingAs(Member::with('counter.notes')->find(1)->forceFill(['note' => 'unsaved']));
		$this->meanwhile = "UPDATE members SET credits = 5; INSERT INTO notes VALUES (2, 'b', 1)";
		$this->postJson('/me')->assertContent('[5,2,"unsaved"]');
	}

	/** The old object may remember a sum, and the controller may first write, or take the related row's own lock. */
	public function testAnEarlierRelationIsReadIntoANewObjectWhenItIsFirstUsed(): void
	{
		$keep = self::hook(static fn () => app()->instance('old', Auth::user()->counter));
		$this->prepare()->actingAs(Member::find(1))->route(early: [$keep], action: static function (): array {
			Auth::user()->counter()->increment('n');
			return [Auth::user()->counter->n, Auth::user()->counter === app('old')];
		});
		$this->postJson('/1')->assertContent('[1,false]');
	}

	#[TestWith(['counter'])]
	#[TestWith(['ownCounter'])]
	public function testAnUnsavedModelGivesWayToTheRowOfThePreviousHolder(string $name): void
	{
		$this->prepare()->route('member:{@user}', '/me', static fn () => [Auth::user()->$name->n]);
		$this->database->pdo->exec('UPDATE counters SET id = 9 WHERE id = 1; UPDATE members SET counter_id = NULL');
		$this->actingAs(Member::find(1)->setRelation($name, new Counter()));
		$this->meanwhile = 'UPDATE counters SET id = 1, n = 10 WHERE id = 9; UPDATE members SET counter_id = 1';
		$this->postJson('/me')->assertContent('[10]');
	}

	#[TestWith([['counter:{counter}'], 200])]
	#[TestWith([['counter:{counter}', 'member:{@user}:{@user.counter_id}'], 409])]
	public function testWithoutEarlierMiddlewareOnlyANameMakesASwitchAConflict(array $names, int $status): void
	{
		$this->prepare()->actingAs(Member::find(1))->route($names);
		$this->meanwhile = 'UPDATE members SET counter_id = 2';
		$this->postJson('/1')->assertStatus($status);
	}

	#[TestWith(['DELETE FROM members'])]
	#[TestWith(["UPDATE members SET deleted_at = '2027-01-01'"])]
	#[TestWith(["UPDATE members SET password = 'other'"])]
	public function testAUserWhoHasGoneIsSignedOut(string $change): void
	{
		$this->prepare()->actingAs(Member::find(1))->route();
		$this->meanwhile = $change;
		$this->postJson('/1')->assertUnauthorized();
	}

	public function testAnOldSessionDoesNotOutliveANewPassword(): void
	{
		$this->prepare()->route(others: [StartSession::class, 'auth.session']);
		Route::name('login')->get('/login', static fn () => 'ok');
		$this->actingAs(Member::find(1))->postJson('/1')->assertOk();
		$this->meanwhile = "UPDATE members SET password = 'other'";
		$this->postJson('/1')->assertUnauthorized();
		$this->actingAs(Member::find(1))->postJson('/1')->assertUnauthorized();
	}

	public function testMiddlewareAndTheUserHaveCurrentModelsWithoutAWarning(): void
	{
		$load = self::hook(static fn ($request) => $request->attributes->set('one', Counter::find(1)));
		$this->prepare()->route(others: [$load], action: static function (): void {
			self::add(request()->attributes->get('one'));
			self::add(auth()->user()->counter);
			auth()->user()->forceFill(['credits' => 1])->save();
		});
		$this->actingAs(Member::find(1)->setRelation('counter', Counter::find(2)));
		$this->useEnvironment('local');
		$log = Log::spy();
		$this->meanwhile = 'UPDATE counters SET n = 10';
		$this->postJson('/1')->assertOk();
		$this->assertCounters(11, 11);
		$log->shouldNotHaveReceived('warning');
	}

	#[TestWith(['a nested load'])]
	#[TestWith(['a circle'])]
	#[TestWith(['a second guard'])]
	#[TestWith(["the request's resolver"])]
	#[TestWith(['a chosen model'])]
	#[TestWith(['a relation of a chosen model'])]
	#[TestWith(['a relation of a chosen collection'])]
	#[TestWith(['$with'])]
	#[TestWith(['a relation beyond $with'])]
	#[TestWith(['a listener that the reload calls too'])]
	#[TestWith(['a binder'])]
	#[TestWith(['a constraint on the advised copy'])]
	public function testARelationThatLosesNoConstraintIsAccepted(string $source): void
	{
		$this->prepare()->actingAs($user = Member::find(1));
		config(['auth.guards.second' => config('auth.guards.web')]);
		$other = Member::with('counter')->find(1);
		$list = static fn () => (new ReflectionProperty($user, 'with'))->setValue($user->load('counter'), ['counter']);
		$this->route(early: [self::hook(static fn ($request) => match ($source) {
			'a nested load' => $user->load('counter.notes'),
			'a circle' => $user->counter->setRelation('member', $user),
			'a second guard' => Auth::guard('second')->setUser($other),
			"the request's resolver" => $request->setUserResolver(static fn () => $other),
			'a chosen model' => $user->setRelation('counter', Counter::find(2)),
			'a relation of a chosen model' => $user->setRelation('counter', Counter::with('notes')->find(2)),
			'a relation of a chosen collection' => $user->setRelation('teams', Counter::with('notes')->get()),
			'$with' => $list(),
			'a relation beyond $with' => [$list(), $user->counter->notes],
			'a listener that the reload calls too' =>
				[$user->counter, Member::retrieved(static fn ($one) => $one->counter)],
			'a binder' => Route::bind('counter', static fn () => $user->counter),
			'a constraint on the advised copy' =>
				$user->withoutRelations()->load(['counter' => static fn ($query) => $query->whereKey(0)]),
		})]);
		$log = $this->collectLogOf('local');
		$this->postJson('/1')->assertOk();
		$this->assertCount(0, $log);
	}

	#[TestWith(['a second guard'])]
	#[TestWith(["the request's resolver"])]
	#[TestWith(["the manager's resolver"])]
	public function testAUserFromElsewhereIsReloadedToo(string $source): void
	{
		$this->prepare();
		config(['auth.guards.second' => config('auth.guards.web'), 'auth.guards.unused' => ['driver' => 'missing']]);
		$user = Member::find(1);
		$resolver = static fn () => $user;
		$logIn = self::hook(static fn ($request) => match ($source) {
			'a second guard' => Auth::guard('second')->setUser($user),
			"the request's resolver" => $request->setUserResolver($resolver),
			"the manager's resolver" => Auth::resolveUsersUsing($resolver),
		});
		$this->route(action: static fn () => [self::add(), $user->credits], early: [$logIn]);
		$this->meanwhile = 'UPDATE members SET credits = 5';
		$this->postJson('/1')->assertContent('[1,5]');
		$this->meanwhile = "UPDATE members SET password = 'other'";
		$this->postJson('/1')->assertUnauthorized();
		$this->assertCounters(1, 0);
	}

	public function testAPolicySeesTheCurrentUserOfAResolver(): void
	{
		$this->prepare()->route(others: ['can:claim']);
		$user = Member::find(1);
		$resolver = static fn () => $user;
		Auth::resolveUsersUsing($resolver);
		Gate::define('claim', static fn (Member $user) => $user->credits === 0);
		$this->meanwhile = 'UPDATE members SET credits = 5';
		$this->postJson('/1')->assertForbidden();
		$this->assertSame($resolver, Auth::userResolver());
	}

	public function testMiddlewareCannotSwallowThe401(): void
	{
		$this->prepare()->route(others: [self::hook(static fn ($request) => rescue($request->user(...)))]);
		$user = Member::find(1);
		Auth::resolveUsersUsing(static fn () => $user);
		$this->meanwhile = 'DELETE FROM members';
		$this->postJson('/1')->assertUnauthorized();
	}

	#[TestWith(['counter:1', false])]
	#[TestWith(['counter:1', true])]
	#[TestWith(['member:{@user}', false])]
	public function testALaterCheckDoesNotGetAUserFromBeforeItsTenant(string $name, bool $hasResolver): void
	{
		$switch = self::hook(static fn () => config(['tenant' => 2]));
		$check = self::hook(static fn ($request) => abort_if($request->user() === null, 403));
		$this->prepare()->route($name, others: [$switch, $check]);
		Auth::viaRequest('by-tenant', static fn () => Member::firstWhere('counter_id', config('tenant', 1)));
		config(['auth.guards.web' => ['driver' => 'by-tenant']]);
		if ($hasResolver) {
			Auth::resolveUsersUsing(static fn () => Auth::guard('web')->user());
		}
		$this->postJson('/1')->assertForbidden();
	}

	public function testAUserThatIsNoModelGivesItsIdentifier(): void
	{
		$this->prepare()->actingAs(new GenericUser(['id' => 4]))->route('member:{@user}');
		$this->postJson('/1')->assertOk();
		$this->assertTrue(Cache::lock('member:4', 60)->get());
		$this->postJson('/1')->assertConflict();
	}

	public function testAnUnsavedPasswordIsNotANewOne(): void
	{
		$this->prepare()->actingAs(Member::find(1)->forceFill(['password' => 'unsaved']))->route();
		$this->postJson('/1')->assertOk();
	}

	#[TestWith(['counter'])]
	#[TestWith(['ownCounter'])]
	#[TestWith(['noRelation'])]
	public function testAModelThatMiddlewareHasChosenStaysAndIsCurrent(string $name): void
	{
		$choose = self::hook(static fn () => Auth::user()->setRelation($name, Counter::with('notes')->find(2)));
		$chosen = static fn () => Auth::user()->$name;
		$show = static fn () => [$chosen()?->id, $chosen()?->n, $chosen()?->notes->count()];
		$this->prepare()->actingAs(Member::find(1))->route(action: $show, early: [$choose]);
		$this->meanwhile = 'UPDATE counters SET n = 10; UPDATE notes SET counter_id = 2';
		$this->postJson('/1')->assertContent('[2,10,1]');
		$this->meanwhile = 'DELETE FROM counters WHERE id = 2';
		$this->postJson('/1')->assertConflict();
	}

	#[TestWith([true, 200])]
	#[TestWith([false, 500])]
	public function testAResolverOnlyNamesALockIfItAlreadyHasItsUser(bool $hasUser, int $status): void
	{
		$logIn = self::hook(static function ($request) use ($hasUser): void {
			$user = $hasUser ? Member::find(1) : null;
			$request->setUserResolver(static function () use (&$user) {
				return $user ??= Member::find(1);
			});
		});
		$this->prepare()->route('member:{@user}', early: [$logIn]);
		$this->postJson('/1')->assertStatus($status);
	}

	public function testAChosenModelKeepsItsPivotEvenIfItIsTheDefaultOne(): void
	{
		$this->prepare()->route(action: static fn () => [Auth::user()->counter->pivot?->role]);
		$this->database->pdo->exec('CREATE TABLE roles (member_id INT, counter_id INT, role TEXT)');
		$this->database->pdo->exec("INSERT INTO roles VALUES (1, 1, 'admin')");
		$user = Member::find(1);
		$team = $user->belongsToMany(Counter::class, 'roles')->withPivot('role')->first();
		$this->actingAs($user->setRelation('counter', $team));
		$this->meanwhile = "UPDATE roles SET role = 'viewer'";
		$this->postJson('/1')->assertContent('["viewer"]');
	}

	public function testOnlyAStoredChangeOfTheUsersAttributeIsWorthARetry(): void
	{
		$switch = self::hook(static fn () => Auth::user()->forceFill(['counter_id' => 3]));
		$this->prepare()->actingAs(Member::find(1))->route('counter:{@user.counter_id}');
		$this->route('counter:{@user.counter_id}', '/switched/{counter}', others: [$switch]);
		$this->meanwhile = 'UPDATE members SET counter_id = 2';
		$this->postJson('/1')->assertConflict();
		$this->assertRefused('/switched/1', 'has replaced {@user.counter_id}');
	}

	public function testATestCanMockAuth(): void
	{
		$this->prepare()->route(action: static fn () => Auth::id());
		Auth::shouldReceive('id')->andReturn(4);
		$this->postJson('/1')->assertContent('4');
	}
}
