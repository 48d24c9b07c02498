<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\UserReload;

use App\Models\Counter;
use App\Models\Member;
use App\Models\Note;
use Closure;
use Illuminate\Cache\RateLimiting\Limit;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\RateLimiter;
use Illuminate\Support\Facades\Route;
use Illuminate\Testing\TestResponse;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Tests\Support\RouteTestCase;

/** What earlier code has hidden in a user's related models, or added to them. The control has no lock. */
final class FencedRouteRelationsTest extends RouteTestCase
{
	public static function loads(): iterable
	{
		yield 'some columns' => [static fn ($user) => $user->load('counter:id')];
		yield 'a collection' => [static fn ($user) => $user->load('counter.notes:id,counter_id')];
		yield 'below a collection' => [static fn ($user) => $user->load('counter.notes.counter:id')];
		yield 'a query of its own' =>
			[static fn ($user) => $user->setRelation('counter', $user->counter()->first(['id']))];
		yield 'makeHidden()' => [static fn ($user) => $user->counter->notes->makeHidden('body')];
		yield 'a hidden relation' => [static fn ($user) => $user->counter->makeHidden('notes')->notes];
		yield 'setVisible()' => [static fn ($user) => $user->counter->setVisible(['id'])];
		yield 'below a chosen model' =>
			[static fn ($user) => $user->setRelation('chosen', Counter::with('notes:id,counter_id')->find(1))];
		yield 'without $with' => [static fn ($user) => $user->memo->unsetRelation('counter')];
		yield 'a count' => [static fn ($user) => $user->counter->loadCount('notes')];
		yield 'sums in a loop' => [static fn ($user) => $user->counter->notes->each->loadSum('counter', 'n')];
	}

	#[DataProvider('loads')]
	public function testTheClientGetsWhatItGetsWithoutTheLock(Closure $early): void
	{
		$this->prepareRoutes($early, static fn () => Auth::user());
		$this->assertSame($this->send('/free')->assertOk()->json(), $this->send('/locked')->assertOk()->json());
	}

	public function testAnAccessorDoesNotShowAColumnThatWasNotSelected(): void
	{
		$early = static fn ($user) => $user->load('memo:id,counter_id');
		$this->prepareRoutes($early, static fn () => Auth::user()->memo);
		$this->assertSame($this->send('/free')->assertOk()->json(), $this->send('/locked')->assertOk()->json());
	}

	public static function listsOfColumns(): iterable
	{
		yield 'load()' => [static fn ($user) => $user->load('counter:id')];
		yield 'a query of its own' =>
			[static fn ($user) => $user->setRelation('counter', $user->counter()->first(['id']))];
	}

	#[DataProvider('listsOfColumns')]
	public function testARelationWithAListOfColumnsGetsOnlyThose(Closure $early): void
	{
		$look = static fn () =>
			[($one = Auth::user()->counter)->only('id', 'n'), $one->getAttributes(), $one->getOriginal()];
		$this->prepareRoutes($early, $look);
		$this->send('/locked')->assertExactJson([['id' => 1, 'n' => null], ['id' => 1], ['id' => 1]]);
	}

	public function testAModelThatWasJustCreatedGetsItsOtherColumns(): void
	{
		$create = static fn ($user) => $user->setRelation('memo', Memo::create(['id' => 1, 'body' => 'b']));
		$this->prepareRoutes($create, static fn () => Auth::user()->memo->only('counter_id'));
		$this->database->pdo->exec('DELETE FROM notes');
		$this->meanwhile = 'UPDATE notes SET counter_id = 2';
		$this->send('/locked')->assertExactJson(['counter_id' => 2]);
	}

	public function testThePropertyOfAPackageIsNoFlag(): void
	{
		$file = base_path("vendor/audits-$this->id.php");
		file_put_contents($file, '<?php trait Audits { public $auditEvent; private $audited; '
			. 'public function audit() { $this->auditEvent = $this->audited = "updated"; } }');
		try {
			require $file;
		} finally {
			unlink($file);
		}
		$audited = new class extends Memo {
			use \Audits;
		};
		Member::resolveRelationUsing('audited', static fn (Member $user) => $user->belongsTo($audited::class, 'id'));
		$this->prepareRoutes(static fn ($user) => $user->audited->audit(), static fn () => self::add());
		$this->send('/locked')->assertOk();
		$this->assertCounters(1, 0);
	}

	public function testANewRowHidesTheSameColumnsAndIsCounted(): void
	{
		$early = static fn ($user) => $user->load('counter.notes:id,counter_id')->counter->loadCount('notes');
		$this->prepareRoutes($early, static fn () => [$counter = Auth::user()->counter, $counter->notes[1]->body]);
		$this->meanwhile = "INSERT INTO notes VALUES (2, 'b', 1)";
		$notes = [['id' => 1, 'counter_id' => 1], ['id' => 2, 'counter_id' => 1]];
		[$counter, $body] = $this->send('/locked')->json();
		$this->assertSame([2, $notes, null], [$counter['notes_count'], $counter['notes'], $body]);
	}

	public function testTheFirstRowOfAListOfColumnsIsAConflict(): void
	{
		$this->prepareRoutes(static fn ($user) => $user->load('counter.notes:id,counter_id'), Auth::user(...));
		$this->database->pdo->exec('DELETE FROM notes');
		$this->send('/locked')->assertOk();
		$this->meanwhile = "INSERT INTO notes VALUES (2, 'b', 1)";
		$this->send('/locked')->assertConflict();
		$this->send('/locked')->assertOk()->assertJsonMissing(['body' => 'b']);
	}

	public static function additions(): iterable
	{
		yield [static fn ($user) => $user->counter->read_only = true, 'read_only'];
		yield [static fn ($user) => $user->counter->notes[0]->seats = 0, 'seats'];
		yield [static fn ($user) => $user->load('counter:id')->counter->n = 5, '"n"'];
		yield [static fn ($user) => $user->memo->isReadOnly = true, 'isReadOnly'];
		yield [static fn ($user) => $user->memo->restriction = ['read'], 'restriction'];
		yield [static fn ($user) => $user->memo->restriction = now(), 'restriction'];
		yield [static fn ($user) => $user->memo->restriction = static fn () => true, 'restriction'];
		yield [static fn ($user) => $user->memo->freeze(), '"isFrozen"'];
		yield [static fn ($user) => $user->memo->limit(), '"limit"'];
		yield [static fn ($user) => $user->counter->forceFill(['n' => 5])->syncOriginal(), '"n"'];
		yield [static fn ($user) => $user->counter->setRelation('plan', Note::find(1)), 'plan'];
		yield [static fn ($user) => $user->setRelation('counter', Counter::withCount('notes')->find(1)), 'notes_count'];
	}

	#[DataProvider('additions')]
	public function testAValueThatCannotBeComputedAgainIsAConflict(Closure $early, string $name): void
	{
		$this->prepareRoutes($early, static fn () => self::add());
		$cause = $this->send('/locked')->assertConflict()->assertDontSee('Try again')->exception->getPrevious();
		$this->assertStringContainsString($name, $cause->getMessage());
		$this->assertStringContainsString('withoutRelations()', $cause->getMessage());
		$this->assertCounters(0, 0);
	}

	public function testARateLimiterCanUseAResultThatLaravelsOnceRemembers(): void
	{
		$this->prepareRoutes(static fn () => null, static fn () => null);
		$early = [self::hook(static fn () => Auth::setUser(Member::find(1))), 'throttle:plan'];
		$this->route('member:1', '/limited', static fn () => [Auth::user()->memo->plan()], early: $early);

		RateLimiter::for('plan', static fn () => Limit::perMinute(Auth::user()->memo->limit()));
		$cause = $this->send('/limited')->assertConflict()->exception->getPrevious();
		$this->assertStringContainsString("Laravel's once() helper", $cause->getMessage());

		RateLimiter::for('plan', static fn () => Limit::perMinute(9)->by(Auth::user()->memo->plan()));
		$this->meanwhile = "UPDATE notes SET body = 'b'";
		$this->send('/limited')->assertOk()->assertExactJson(['b']);
	}

	private function prepareRoutes(Closure $early, Closure $action): void
	{
		$logIn = self::hook(static fn () => Auth::setUser(tap(Member::find(1), $early)));
		Member::resolveRelationUsing('memo', static fn (Member $user) => $user->belongsTo(Memo::class, 'id'));
		$this->prepare()->route('member:1', '/locked', static fn () => $action(), early: [$logIn]);
		Route::post('/free', static fn () => $action())->middleware($logIn);
	}

	private function send(string $path): TestResponse
	{
		Auth::forgetGuards();
		return $this->postJson($path);
	}
}

class Memo extends Note
{
	public bool $isReadOnly = false;

	public mixed $restriction = null;

	protected bool $isFrozen = false;

	protected $table = 'notes';

	protected $with = ['counter'];

	protected $appends = ['excerpt', 'number'];

	private ?int $limit = null;

	public function freeze(): void
	{
		$this->isFrozen = true;
	}

	public function limit(): int
	{
		return $this->limit ??= 3;
	}

	public function plan(): string
	{
		return once(fn (): string => $this->body);
	}

	public function getExcerptAttribute(): ?string
	{
		return $this->body;
	}

	public function getNumberAttribute(): string
	{
		return "#$this->id";
	}
}
