<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Jobs\ScriptedJob;
use App\Jobs\UniqueJob;
use Closure;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Http\Request;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\LockPaths;
use RedisLock\Pdo\Table\Claim;

/** What a lock leaves behind in Redis and in the log. */
final class TracesTest extends DatabaseTestCase
{
	private const TEXT = "evil\e[2J\u{9b}\nforged";

	private const SHOWN = 'evil?[2J??forged';

	public function testRedisSoonForgetsAFencingTokenThatNobodyCanRead(): void
	{
		$this->useDatabase('sqlite');
		// The application's own lock has a similar name, and is taken directly under Laravel's.
		LockPaths::run('session', fn () => Cache::lock('session:42', 10)->block(1, fn () => null));
		LockPaths::run('WithoutOverlapping', fn () => null);
		app(Schedule::class)->call(fn () => null)->name('a')->onOneServer();
		Artisan::call('schedule:run');

		$redis = $this->redis();
		$keys = $redis->keys("{{$this->key('*')}}:redislock:fence");
		$this->assertCount(4, $keys);
		$lasting = array_values(array_filter($keys, fn (string $key) => $redis->ttl($key) > 10_000));
		sort($lasting);
		$this->assertCount(2, $lasting);
		// A Fenced job may share the name of a WithoutOverlapping lock, and then relies on its last token.
		$this->assertStringContainsString('laravel-queue-overlap:', $lasting[0]);
		$this->assertSame("{{$this->key('session:42')}}:redislock:fence", $lasting[1]);
	}

	public function testTheLockOfOnOneServerSaysWhereTheTaskRan(): void
	{
		$this->freezeTime();
		$task = app(Schedule::class)->call(fn () => null)->name('a')->onOneServer();
		app(Schedule::class)->exec('true')->onOneServer()->createMutexNameUsing('own');
		Artisan::call('schedule:run');
		Cache::lock('hourly', 3600)->get();

		$client = Cache::getStore()->client();
		$label = fn (string $name) => $client->inspect($name, details: true)['details']['label'] ?? null;
		$this->assertSame('onOneServer() in ' . app()->environment(), $label($task->mutexName() . now()->format('Hi')));
		$this->assertSame('onOneServer() in ' . app()->environment(), $label('own' . now()->format('Hi')));
		$this->assertNull($label('hourly'));
	}

	public function testATimeoutDoesNotLogTheSessionId(): void
	{
		config(['session.driver' => 'array', 'session.cookie' => 's']);
		$id = str_repeat('a', 40);
		Route::get('/', fn () => 'ok')->middleware(StartSession::class)->block(100, 0);
		Cache::lock("session:$id", 600)->get();
		$this->call('GET', '/', cookies: ['s' => $id], server: ['HTTP_ACCEPT' => 'text/json'])->assertStatus(500);
		$this->assertStringContainsString("The session's lock was still held", $this->logText());
		$this->assertStringNotContainsString($id, $this->logText());
	}

	public function testASubclassOfTheSessionMiddlewareLeavesNoTraceEither(): void
	{
		$this->app->instance('own', new class (app('session')) extends StartSession {
			protected function handleRequestWhileBlocking(Request $request, $session, Closure $next)
			{
				$lock = Cache::lock('session:a', 600);
				$lock->block(0);
				return tap($next($request), fn () => $lock->release());
			}
		});
		Route::get('/', fn () => 'ok')->middleware('own')->block();
		config(['session.driver' => 'array']);
		$this->get('/')->assertOk();
		$this->assertContains($this->redis()->ttl("{{$this->key('session:a')}}:redislock:fence"), range(1, 10_000));
	}

	public function testALateReplyDoesNotLogTheSessionId(): void
	{
		config(['session.driver' => 'array', 'session.cookie' => 's', 'redislock.timeout' => 30]);
		$id = str_repeat('a', 40);
		Route::get('/', fn () => 'ok')->middleware(StartSession::class)->block(0.01, 0);
		$pause = 25;
		// On a busy machine, the pause may end before the request asks for its lock.
		$this->until(function () use ($id, &$pause): bool {
			Cache::lock("session:$id")->forceRelease();
			$this->redis()->rawCommand('CLIENT', 'PAUSE', $pause *= 2);
			return $this->call('GET', '/', cookies: ['s' => $id], server: ['HTTP_ACCEPT' => 'text/json'])
				->isServerError();
		});
		$this->assertStringContainsString("The session's lock expired before", $this->logText());
		$this->assertStringNotContainsString($id, $this->logText());
	}

	public function testNoTextOfAUserReachesTheLogAsItIs(): void
	{
		$this->useDatabase('sqlite');
		$text = self::TEXT;
		$held = fn (callable $work) => fn () => Cache::lock($text, 600)->get($work);
		$sync = fn (callable $work, string ...$names) =>
			$this->runSynchronously($work(...), array_map(fn ($name) => new Fenced($name), $names));
		$cases = [
			'block()' => $held(fn () => Cache::lock($text, 600)->block(0)),
			'a TTL' => fn () => Cache::lock('a', $text),
			'a synchronous job' => $held(fn () => $sync(fn () => null, $text)),
			'a queued job' => $held(fn () => LockPaths::queued((new Fenced($text))->dontRelease(), fn () => null)),
			'a lost lock' => fn () => $sync(fn () => Cache::lock($text)->forceRelease(), $text),
			'an unknown lock' => fn () => $sync(fn (ScriptedJob $job) => $job->fence($text), 'a'),
			'several locks' => fn () => $sync(fn (ScriptedJob $job) => $job->fence(), 'a', $text),
			'a unique job' => fn () => array_map(fn () => [dispatch(new UniqueJob($text))] && true, [1, 2]),
			'once()' => fn () => array_map(fn () => Once::run($text, fn () => DB::table('notes')->delete()), [1, 2]),
			'a claim' => fn () => new Claim($text, 0),
			'a task' => function () use ($text): void {
				config(['redislock.task_lease' => 600]);
				$task = app(Schedule::class)->call(fn () => null)->name($text)->withoutOverlapping();
				$task->mutex->create($task);
				Cache::lock($task->mutexName())->forceRelease();
				$task->mutex->forget($task);
			},
		];
		if (in_array('funnel', LockPaths::all(), true)) {
			$funnel = fn (callable $work) => Cache::funnel($text)->limit(1)->block(0)->then($work);
			$cases['a funnel'] = fn () => $funnel(fn () => $funnel(fn () => null));
		}
		foreach ($cases as $case => $work) {
			file_put_contents($this->environment()['TEST_LOG'], '');
			rescue($work);
			$this->assertStringContainsString(self::SHOWN, $this->logText(), $case);
			$this->assertStringNotContainsString("\nforged", $this->logText(), $case);
		}
	}

	public function testInspectShowsAnOwnerTokenAsText(): void
	{
		Cache::lock('a', 600, '<info>' . self::TEXT)->get();
		Artisan::call('redislock:inspect', ['name' => 'a', '--token' => true]);
		$this->assertStringStartsWith('held by <info>' . self::SHOWN . ' for ', Artisan::output());
	}

	private function logText(): string
	{
		return (string) file_get_contents($this->environment()['TEST_LOG']);
	}
}
