<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing;

use App\Http\CounterController;
use App\Models\Counter;
use App\Models\Member;
use App\Models\Note;
use Illuminate\Container\Attributes\Authenticated;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Routing\Middleware\SubstituteBindings;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Route;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Tests\Support\RouteTestCase;
use RedisLock\Tests\Support\HostileTexts;
use Symfony\Component\HttpKernel\Exception\HttpException;

/** How FencedRoute gets from its arguments and the URL to its locks. */
final class FencedRouteNamesTest extends RouteTestCase
{
	private const UUID = '1a98c0de-7a1b-7c2d-8e3f-a1b2c3d4e5f6';

	private const ULID = '1k30dwygvfgprwfx1pb1x9sfpa';

	#[TestWith(['/member/1', 'DELETE FROM members', 404])]
	#[TestWith(['/member/1', "UPDATE members SET deleted_at = '2027-01-01'", 404])]
	#[TestWith(['/trashed/1', "UPDATE members SET deleted_at = '2027-01-01'", 200])]
	#[TestWith(['/trashed/1', 'DELETE FROM members', 410])]
	#[TestWith(['/scoped/1/a', 'UPDATE notes SET counter_id = 2', 404])]
	#[TestWith(['/scoped/1/a', 'UPDATE notes SET id = 2', 409])]
	#[TestWith(['/member/1', 'UPDATE members SET counter_id = 2', 409])]
	#[TestWith(['/member/1', 'UPDATE members SET counter_id = NULL', 409])]
	public function testABindingOrANameThatNoLongerHolds(string $path, string $change, int $status): void
	{
		$this->prepare()->route('counter:{member.counter_id}', '/member/{member}', static fn (Member $member) => 'ok');
		$this->route('member:{member}', '/trashed/{member}', static fn (Member $member) => 'ok')
			->withTrashed()->missing(static fn () => response('', 410));
		$this->route('a:{note}', '/scoped/{counter}/{note:body}', static fn (Counter $counter, Note $note) => 'ok');
		$this->postJson($path)->assertOk();
		$this->meanwhile = $change;
		$this->postJson($path)->assertStatus($status);
	}

	public function testAnIntegerInTheUrlNeedNotBeTheKey(): void
	{
		$this->prepare()->route(uri: '/{counter:n}');
		$this->database->pdo->exec('UPDATE counters SET n = 2 WHERE id = 1');
		$this->assertTrue(Cache::lock('counter:1', 60)->get());
		$this->postJson('/2')->assertConflict();
	}

	public function testABinderStillGetsTheRawValueOfItsParent(): void
	{
		$this->prepare()->route(uri: '/{counter}/{note}', action: static fn (Counter $counter, $note) => $note->body);
		Route::bind('note', static fn ($id, $route) => Note::where('counter_id', $route->counter)->findOrFail($id));
		$this->postJson('/1/1')->assertContent('a');
		$this->meanwhile = 'DELETE FROM notes';
		$this->postJson('/1/1')->assertNotFound();
	}

	public function testARawParameterMustBeAPlainInteger(): void
	{
		$this->prepare()->route(action: static fn ($id) => self::add(Counter::find($id)));
		$this->postJson('/1')->assertContent('1');
		$this->assertTrue(Cache::lock('counter:1', 60)->get());
		$this->postJson('/1')->assertConflict();
		foreach (['01', '1x', '1.0', '+1'] as $id) {
			$this->postJson("/$id")->assertNotFound();
		}
	}

	public function testAHostileTextInARequest(): void
	{
		$this->prepare()->route(uri: '/raw/{counter}', action: static fn ($id) => 'ran');
		$action = static fn (Note $note) => (int) Cache::lock("note:$note->body", 1)->get();
		$this->route('note:{note.body}', '/notes/{note}', $action);
		$this->route();
		$this->withoutExceptionHandling([HttpException::class]);
		$count = 0;
		foreach (HostileTexts::all() as $name => $text) {
			$this->assertSame((string) ++$count, $this->post('/1', ['text' => $text])->content(), "$name, in the body");
			$status = $this->postJson('/raw/' . rawurlencode(substr($text, 0, 2000)))->status();
			$this->assertContains($status, mb_check_encoding($text) ? [404] : [400, 404], "$name, in the URL");
			Note::query()->update(['body' => substr($text, 0, 2000)]);
			try {
				$this->assertSame('0', $this->post('/notes/1')->content(), "$name, in a placeholder");
			} catch (InvalidArgumentException $refusal) {
				$cause = strlen($text) > 1024 ? '1024' : '}:redislock:';
				$this->assertTrue(strlen($text) > 1024 || str_contains($text, $cause), "$name, in a placeholder");
				$this->assertStringContainsString($cause, $refusal->getMessage(), "$name, in a placeholder");
			}
		}
	}

	#[TestWith(['whereUuid', self::UUID])]
	#[TestWith(['whereUlid', self::ULID])]
	public function testARawUuidNeedsAConstraintAndLowerCase(string $constraint, string $id): void
	{
		$this->prepare()->route('note:{id}', '/any/{id}', static fn ($id) => $id);
		$this->route('note:{id}', '/notes/{id}', static fn ($id) => $id)->$constraint('id');
		$this->postJson("/any/$id")->assertNotFound();
		$this->postJson('/notes/' . strtoupper($id))->assertNotFound();
		$this->postJson("/notes/$id")->assertContent($id);
		$this->assertTrue(Cache::lock("note:$id", 60)->get());
		$this->postJson("/notes/$id")->assertConflict();
	}

	/** MySQL's usual collations take these digits for "1", and the router's pattern accepts them. */
	#[TestWith(["\u{ff11}"])]
	#[TestWith(["\u{661}"])]
	public function testARawUuidHasNoOtherDigits(string $one): void
	{
		$this->prepare()->route('note:{id}', '/{id}', static fn ($id) => $id)->whereUuid('id');
		$this->postJson('/' . rawurlencode($one) . substr(self::UUID, 1))->assertNotFound();
	}

	public function testTheConstraintDoesNotVouchForTheTextOfABinder(): void
	{
		$this->prepare()->route('note:{id}', '/{id}', static fn ($id) => $id)->whereUuid('id');
		Route::bind('id', static fn () => '07');
		$this->postJson('/' . self::UUID)->assertNotFound();
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testTheConstraintCanComeFromAGroupOrAResource(bool $isCached): void
	{
		$this->prepare();
		$lock = FencedRoute::using('note:{id}', wait: 0);
		$action = static fn () => 'ok';
		Route::pattern('id', '[0-9]+');
		Route::whereUuid('id')->group(static fn () => Route::get('/group/{id}', $action)->middleware($lock));
		Route::get('/optional/{id?}', $action)->whereUuid('id')->middleware($lock);
		Route::apiResource('notes', CounterController::class)->parameter('notes', 'id')->whereUuid('id')
			->only('show')->middleware($lock);
		if ($isCached) {
			Route::setCompiledRoutes(Route::getRoutes()->compile());
		}
		$this->assertTrue(Cache::lock('note:' . self::UUID, 60)->get());
		foreach (['group', 'optional', 'notes'] as $prefix) {
			$this->getJson("/$prefix/" . self::UUID)->assertConflict();
			$this->getJson("/$prefix/" . strtoupper(self::UUID))->assertNotFound();
		}
	}

	#[TestWith(['local', 2])]
	#[TestWith(['testing', 0])]
	#[TestWith(['production', 0])]
	public function testALaptopExplainsThe404OnceForEachRoute(string $environment, int $count): void
	{
		$this->prepare()->route('note:{id}', '/any/{id}', static fn ($id) => $id);
		$this->route('note:{id}', '/notes/{id}', static fn ($id) => $id)->whereUlid('id');
		$log = $this->collectLogOf($environment);
		$this->postJson('/any/7')->assertOk();
		$this->postJson('/notes/' . self::ULID)->assertOk();
		$this->assertCount(0, $log);
		foreach (['any/' . self::UUID, 'any/a%0Asecret', 'notes/' . strtoupper(self::ULID)] as $path) {
			$this->postJson("/$path")->assertNotFound();
		}
		$this->assertCount($count, $log);
		$causes = [
			'POST /any/{id} with a 404, because {id} is neither a bound model nor a plain integer',
			'POST /notes/{id} with a 404, because {id} is neither a bound model nor a lower-case ULID',
		];
		foreach ($log as $index => $line) {
			$this->assertStringMatchesFormat("%s $causes[$index]. %s whereUuid() %s upper case, type-hint %s", $line);
		}
	}

	#[TestWith(['{from}', '/1', ['from' => 1], true, false])]
	#[TestWith(['{from.id}', '/1', ['from' => ['id' => 1]], true, false])]
	#[TestWith(['{from}', '/1?from=1', [], true, false])]
	#[TestWith(['{from}', '/1', [], true, true])]
	#[TestWith(['{id.n}', '/1', ['id' => 1], false, true])]
	#[TestWith(['{@user}', '/1', ['@user' => 1], false, true])]
	public function testAFieldOfTheBodyNeedsRun(string $name, string $path, array $body, bool $run, bool $move): void
	{
		$this->prepare()->route("a:$name", '/{id}', static fn () => 'ok');
		$message = $this->postJson($path, $body)->assertInternalServerError()->exception->getMessage();
		$this->assertStringStartsWith("$name has no value", $message);
		$this->assertSame($run, str_contains($message, 'call Fenced::writes()->run()'), $message);
		$this->assertSame($move, str_contains($message, 'prependToPriorityList'), $message);
	}

	public function testAMisspeltPlaceholderIsToldTheParametersFirst(): void
	{
		$this->prepare()->route('show:{id}', '/{hall}/{show}', static fn () => 'ok');
		$this->route('show:{id}', '/', static fn () => 'ok');
		$start = '{id} has no value for the lock name. The route POST /';
		$this->assertRefused('/1/2', $start . '{hall}/{show} only has {hall} and {show}. ');
		$this->assertRefused('/1/2?id=2', $start . '{hall}/{show} only has {hall} and {show}. ');
		$this->assertRefused('/', "$start has no parameters. ");
	}

	public function testAParameterFromLaterMiddlewareNeedsAPriority(): void
	{
		$supply = self::hook(static fn ($request) => $request->route()->setParameter('team', 1));
		$this->prepare()->route('team:{team}', '/', static fn () => 'ok', others: [$supply]);
		$this->assertRefused('/', 'prependToPriorityList');
		app(Kernel::class)->addToMiddlewarePriorityBefore(SubstituteBindings::class, $supply);
		$this->postJson('/')->assertOk();
	}

	public function testMiddlewareDecodesTheParameter(): void
	{
		$decode = self::hook(static fn ($request) => $request->route()->setParameter('counter', 2));
		$this->prepare()->route(early: [$decode]);
		$this->meanwhile = 'UPDATE counters SET n = 10';
		$this->postJson('/two')->assertOk();
		$this->assertCounters(10, 11);
	}

	public function testMissingGetsTheBoundParent(): void
	{
		$this->prepare()->route(uri: '/{counter}/{note}', action: static fn (Counter $counter, Note $note) => 'ok')
			->missing(static fn ($request) => response("counter {$request->route('counter')->id}"));
		$this->postJson('/1/9')->assertContent('counter 1');
	}

	public function testARelationInANameDoesNotAppearInTheResponse(): void
	{
		$action = static fn (Note $note) => [$note, Auth::user()];
		$this->prepare()->actingAs(Member::find(1));
		$this->route(['a:{note.counter}', 'b:{@user.counter}'], '/{note}', $action);
		$this->postJson('/1')->assertOk()->assertJsonMissingPath('0.counter')->assertJsonMissingPath('1.counter');
	}

	public function testTheOrderOfLocks(): void
	{
		$names = ['wallet:{to}', 'order-item:1', 'wallet:{from}', 'wallet:1:card:1', 'order:100', 'stock', 'order:99'];
		$this->prepare()->route($names, '/{from}/{to}', static fn () => 'ok');
		$this->postJson('/9/9')->assertOk();
		$order = ['order:99', 'order:100', 'order-item:1', 'stock', 'wallet:9', 'wallet:10', 'wallet:1:card:1'];
		foreach (array_reverse($order) as $name) {
			$this->assertTrue(Cache::lock($name, 60)->get());
			$cause = $this->postJson('/10/9')->assertConflict()->exception->getPrevious();
			$this->assertStringContainsString("\"$name\"", $cause->getMessage());
		}
	}

	public function testTheStringForm(): void
	{
		$this->assertSame(FencedRoute::class . ':a:{a},b,wait=2', FencedRoute::using(['a:{a}', 'b']));
		$this->prepare();
		Route::aliasMiddleware('fenced', FencedRoute::class);
		$forms = [FencedRoute::class . ':a:{id}', 'fenced:b,a:{id},wait=0.5', FencedRoute::using('a:{id}', 1e-7)];
		foreach ($forms as $form) {
			Route::post('/{id}', static fn () => [Cache::lock('a:1', 60)->get()])->middleware(['api', $form]);
			$this->postJson('/1')->assertContent('[false]');
		}
	}

	public function testInvalidArguments(): void
	{
		foreach (['', [], 'a,b', 'a:{counter:slug}', 'a:{$counter}', 'a:$counter', 'a:{counter', 'ttl=5'] as $names) {
			$this->assertThrows(static fn () => FencedRoute::using($names), InvalidArgumentException::class, 'name');
		}
		foreach ([-1, INF, NAN] as $wait) {
			$using = static fn () => FencedRoute::using('a', $wait);
			$this->assertThrows($using, InvalidArgumentException::class, 'wait');
		}
		$this->prepare();
		foreach (['', ':a, b', ':a,5', ':a,wait:5', ':wait=5', ':wait=5,a', ':a,wait=soon'] as $arguments) {
			Route::post('/', static fn () => 'ok')->middleware(FencedRoute::class . $arguments);
			$this->assertRefused('/', 'not a valid lock name');
		}
	}

	public function testAnIdObjectIsANameButADateIsNot(): void
	{
		$this->prepare()->route('a:{key}', '/{key}', static fn () => [Cache::lock('a:abc', 60)->get()]);
		Route::bind('key', static fn (string $key) => $key === 'today' ? now() : str($key)->lower());
		$this->postJson('/ABC')->assertContent('[false]');
		$this->assertRefused('/today', 'or a date');
	}

	public function testMiddlewareMayHideABoundModelButNotReplaceIt(): void
	{
		$hide = self::hook(static fn ($request) => $request->route()->forgetParameter('counter'));
		$replace = self::hook(static fn ($request) => $request->route()->setParameter('counter', Counter::find(2)));
		$this->prepare()->route(action: static fn () => 'ok', others: [$hide]);
		$this->route(uri: '/replaced/{counter}', others: [$replace]);
		Route::model('counter', Counter::class);
		$this->postJson('/1')->assertOk();
		$this->assertRefused('/replaced/1', 'has replaced {counter}');
	}

	public function testARouteWithoutBindingsGetsNone(): void
	{
		$this->prepare()->route(action: static fn ($id) => $id)->withoutMiddleware(SubstituteBindings::class);
		Route::model('counter', Counter::class);
		$this->postJson('/9')->assertContent('9');
	}

	/** Laravel would pass an empty model, whose increment() changes every row. */
	public function testAModelThatNothingHasBoundIsRefused(): void
	{
		$this->prepare();
		$routes = [
			'/plain/{counter}' => static fn (Counter $counter) => $counter->increment('n'),
			'/snake/{my_counter}' => static fn (Counter $myCounter, $by = 1) => $myCounter->increment('n'),
			'/controller/{counter}' => [CounterController::class, 'show'],
		];
		foreach ($routes as $uri => $action) {
			Route::post($uri, $action)->middleware(['api', FencedRoute::using('counters')])->withoutMiddleware('api');
			$this->assertRefused(dirname($uri) . '/1', 'Nothing has bound ' . basename($uri));
		}
		$this->assertCounters(0, 0);
	}

	public function testAModelMayComeFromElsewhereThanTheBindings(): void
	{
		$this->prepare()->actingAs(Member::find(1));
		$bind = self::hook(static fn ($request) => $request->route()->setParameter('counter', Counter::find(1)));
		$provide = self::hook(static fn () => app()->instance(Note::class, Note::find(1)));
		$routes = [
			'/middleware/{counter}' => [static fn (Counter $counter) => $counter->id, $bind],
			'/repository/{counter}' => [static fn (Counter $counter, int $id) => $counter->findOrFail($id)->id],
			'/unrelated/{member}' => [static fn (Counter $counter) => $counter->min('id')],
			'/attribute/{member}' => [static fn (#[Authenticated] Member $member) => $member->id],
			'/optional/{id}/{counter?}' => [static fn (Counter $counter) => (int) !$counter->exists],
			'/container/{note}' => [static fn (Note $note) => $note->id, $provide],
		];
		foreach ($routes as $uri => $route) {
			Route::post($uri, array_shift($route))->middleware([...$route, FencedRoute::using('counters')]);
			$this->assertSame('1', $this->postJson(strstr($uri, '{', true) . '1')->content(), $uri);
		}
	}
}
