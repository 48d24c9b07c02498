<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\UserReload;

use App\Models\Counter;
use App\Models\Member;
use App\Models\Note;
use Illuminate\Cache\RateLimiting\Limit;
use Illuminate\Foundation\Auth\User;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\RateLimiter;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Tests\Support\RouteTestCase;

/** The reload of a route's user must not allow what the earlier middleware would have refused. */
final class FencedRouteRightsTest extends RouteTestCase
{
	#[TestWith(['a nested order'])]
	#[TestWith(['a filter'])]
	#[TestWith(['an unsaved change'])]
	#[TestWith(['a nested relation'])]
	#[TestWith(['a relation of a chosen model'])]
	#[TestWith(['a second guard'])]
	#[TestWith(["the manager's resolver"])]
	public function testARelationThatWouldLoseItsConstraintIsRefused(string $source): void
	{
		$this->prepare()->actingAs($user = NotedMember::find(1));
		config(['auth.guards.second' => config('auth.guards.web')]);
		$none = static fn ($query) => $query->where('body', 'none');
		$other = static fn () => NotedMember::find(1)->setRelation('notes', collect());
		Note::create(['body' => 'b', 'counter_id' => 1]);
		$this->route(early: [self::hook(static fn () => match ($source) {
			'a nested order' => $user->load(['counter.notes' => static fn ($notes) => $notes->reorder('id', 'desc')]),
			'an unsaved change' => $user->notes[0]->body = 'frozen',
			'a filter' => $user->setRelation('notes', $user->notes->where('body', 'none')),
			'a nested relation' => $user->load(['counter.notes' => $none]),
			'a relation of a chosen model' => $user->setRelation('team', Counter::with(['notes' => $none])->find(1)),
			'a second guard' => Auth::guard('second')->setUser($other()),
			"the manager's resolver" => Auth::resolveUsersUsing(with($other(), fn ($one) => static fn () => $one)),
		})]);
		$this->postJson('/1')->assertConflict();
		$this->assertCounters(0, 0);
		$log = file_get_contents($this->environment()['TEST_LOG']);
		$this->assertStringContainsString('"notes" was loaded before the lock', $log);
	}

	#[TestWith([null, true, 200])]
	#[TestWith(["INSERT INTO notes VALUES (2, 'hidden', 1)", true, 409])]
	#[TestWith(["UPDATE notes SET body = 'hidden'", true, 409])]
	#[TestWith(["INSERT INTO notes VALUES (2, 'hidden', 1)", false, 200])]
	public function testAConstraintThatOnlyMattersAfterTheWait(?string $change, bool $hasConstraint, int $status): void
	{
		$this->prepare()->actingAs($user = NotedMember::find(1));
		$relation = $hasConstraint
			? ['counter.notes' => static fn ($query) => $query->where('body', '<>', 'hidden')]
			: 'notes:id,counter_id';
		$this->route(early: [self::hook(static fn () => $user->load($relation))]);
		$this->meanwhile = $change;
		$this->postJson('/1')->assertStatus($status);
	}

	public function testAClosureForTheUsersOwnRelationIsAppliedAgain(): void
	{
		$this->prepare()->actingAs($user = NotedMember::find(1));
		$closure = static fn ($notes) => $notes->where('body', '<>', 'hidden')->latest('id');
		$early = self::hook(static fn () => $user->load(['notes' => $closure]));
		$this->route(early: [$early], action: static fn () => $user->notes->modelKeys());
		$this->meanwhile = "INSERT INTO notes VALUES (2, 'hidden', 1), (3, 'c', 1)";
		$this->postJson('/1')->assertContent('[3,1]');
	}

	public function testAConstraintInARelationsDefinitionIsNotLost(): void
	{
		$this->prepare()->actingAs($user = NotedMember::find(1));
		$early = self::hook(static fn () => $user->quietCounter);
		$this->route(early: [$early], action: static fn () => $user->quietCounter->notes->modelKeys());
		$this->postJson('/1')->assertContent('[]');
	}

	public function testARateLimiterMayReadRelations(): void
	{
		$this->prepare()->route(action: static fn () => Auth::user(), others: ['throttle:plan']);
		RateLimiter::for('plan', static fn ($request) =>
			Limit::perMinute(100 + $request->user()->counter->n + $request->user()->notes->count()));
		$this->actingAs(NotedMember::find(1))->postJson('/1')->assertOk()->assertJsonMissingPath('counter');
	}

	public function testAnOrdinaryFeatureTestKeepsWorking(): void
	{
		$count = static fn () => Auth::user()->notes->count();
		$this->prepare()->route(early: [self::hook(static fn () => null)], action: $count);
		$this->actingAs(NotedMember::find(1)->setRelation('notes', collect([new Note()])));
		$this->postJson('/1')->assertContent('1');
		Note::create(['body' => 'b', 'counter_id' => 1]);
		$this->postJson('/1')->assertContent('2');
		DB::table('members')->update(['counter_id' => 2]);
		$this->postJson('/1')->assertContent('0');
	}

	#[TestWith(['counter_id = 2', true, 409])]
	#[TestWith(['counter_id = NULL', true, 409])]
	#[TestWith(['credits = 2', true, 200])]
	#[TestWith(['counter_id = 2', false, 200])]
	public function testASwitchOfTeamsAfterTheApplicationsMiddleware(string $change, bool $hasCheck, int $status): void
	{
		$this->prepare()->actingAs(Member::find(1))->route(early: $hasCheck ? [self::hook(static fn () => null)] : []);
		$this->meanwhile = "UPDATE members SET $change";
		$this->postJson('/1')->assertStatus($status);
		$this->assertCounters($status === 200 ? 1 : 0, 0);
	}

	#[TestWith([Member::class])]
	#[TestWith([ObservedMember::class])]
	public function testAnAttributeFromTheGuardStays(string $class): void
	{
		$this->prepare()->route(action: static fn () => Auth::user()->only('joined', 'assigned'));
		DB::unprepared('ALTER TABLE members ADD name TEXT; UPDATE members SET name = \'{"joined":0,"assigned":0}\'');
		$this->actingAs($class::selectRaw('*, 1 as joined')->find(1)->setAttribute('assigned', 1));
		$this->meanwhile = "UPDATE members SET name = 'Ann'";
		$this->postJson('/1')->assertContent('{"joined":1,"assigned":1}');
	}

	public function testNoLockIsHeldDuringALongWaitForAnother(): void
	{
		$this->prepare();
		Route::post('/', static fn () => 'ok')->middleware(FencedRoute::using(['a', 'b'], wait: 60));
		$client = $this->store()->client();
		$busy = $client->lock('b', 600);
		$busy->acquire();
		$seen = null;
		// The other holder leaves once the request waits for it. A fencing token shows that the request has had "a".
		$wasAsync = pcntl_async_signals(true);
		pcntl_signal(SIGALRM, static function () use ($client, $busy, &$seen): void {
			if (!$client->inspect('b')['waiters']) {
				pcntl_alarm(1);
				return;
			}
			$first = $client->inspect('a');
			$seen = ['was held' => $first['fence'] > 0, 'is held' => $first['held']];
			$busy->release();
		});
		pcntl_alarm(1);
		try {
			$this->postJson('/')->assertOk();
		} finally {
			pcntl_alarm(0);
			pcntl_signal(SIGALRM, SIG_DFL);
			pcntl_async_signals($wasAsync);
		}
		$this->assertSame(['was held' => true, 'is held' => false], $seen);
	}
}

class NotedMember extends User
{
	protected $table = 'members';

	public function counter()
	{
		return $this->belongsTo(Counter::class);
	}

	public function quietCounter()
	{
		return $this->belongsTo(Counter::class, 'counter_id')
			->with(['notes' => static fn ($notes) => $notes->whereKey(0)]);
	}

	public function notes()
	{
		return $this->hasMany(Note::class, 'counter_id', 'counter_id');
	}
}

class ObservedMember extends NotedMember
{
	protected $table = 'members';

	protected static function booted(): void
	{
		static::retrieved(static fn () => null);
		static::saving(static fn () => null);
	}
}
