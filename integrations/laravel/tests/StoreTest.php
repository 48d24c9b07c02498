<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use LogicException;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\Laravel\Tests\Support\Process;

/** The rest of the cache store is Laravel's own, and has the same data as a store with the driver "redis". */
final class StoreTest extends ApplicationTestCase
{
	#[DataProvider('clients')]
	public function testTheCacheItself(string $client): void
	{
		$this->useClient($client);
		Cache::put('a', ['b' => 1], 100);
		$this->assertSame(['b' => 1], Cache::get('a'));
		$this->assertSame(['b' => 1], Cache::store('stock')->get('a'));
		$this->assertFalse(Cache::add('a', 2, 100));
		$this->assertTrue(Cache::add('n', 2, 100));
		$this->assertEquals(5, Cache::increment('n', 3));
		$this->assertEquals(4, Cache::decrement('n'));
		$this->assertTrue(Cache::forever('f', 'x'));
		Cache::putMany(['p' => 1, 'q' => 'y'], 100);
		$this->assertEquals(['p' => 1, 'q' => 'y', 'r' => null], Cache::many(['p', 'q', 'r']));
		$this->assertSame('y', Cache::pull('q'));
		$this->assertFalse(Cache::has('q'));
		$this->assertSame('made', Cache::remember('m', 100, fn () => 'made'));
		$this->assertSame('made', Cache::remember('m', 100, fn () => $this->fail('made twice')));
		$this->assertTrue(Cache::forget('m'));
		Cache::tags(['t', 'u'])->put('tagged', 1, 100);
		$this->assertEquals(1, Cache::tags(['t', 'u'])->get('tagged'));
		Cache::tags('t')->flush();
		$this->assertNull(Cache::tags(['t', 'u'])->get('tagged'));
		$this->assertSame(0, Artisan::call('cache:prune-stale-tags', ['store' => 'redislock']));
		$this->assertTrue(Cache::lock('a', 10)->get(), 'the locks have a connection of their own');
		$this->assertTrue(Cache::flush());
		$this->assertNull(Cache::get('a'));
		$this->assertFalse(Cache::lock('a', 10)->get());
	}

	/** One refreshes, the others get what is there. */
	public function testFlexible(): void
	{
		$this->travelTo('2030-01-01 12:00:00');
		$this->assertSame('first', Cache::flexible('k', [10, 1000], fn () => 'first'));
		$this->travel(60)->seconds();
		$name = 'illuminate:cache:flexible:lock:k';
		$other = Cache::lock($name, 100);
		$this->assertTrue($other->get());
		$this->assertSame('first', Cache::flexible('k', [10, 1000], fn () => $this->fail('somebody else is at it')));
		\Illuminate\Support\defer()->invoke();
		$other->release();
		$this->assertSame('first', Cache::flexible('k', [10, 1000], function () use ($name) {
			$this->assertFalse(Cache::lock($name, 100)->get(), 'it is done without the lock');
			return 'second';
		}));
		\Illuminate\Support\defer()->invoke();
		$this->assertSame('second', Cache::get('k'));
		$this->assertTrue(Cache::lock($name, 100)->get());
	}

	/** The line of docs/laravel/README.md. */
	public function testAnEntryThatIsComputedOnce(): void
	{
		$blocked = fn () => (int) $this->redis()->info('clients')['blocked_clients'];
		$before = $blocked();
		$first = $this->computeOnce();
		$this->assertSame('computing', $this->hear()['what']);
		$others = [$this->computeOnce(), $this->computeOnce()];
		// One waits for "go", and two for the lock.
		$this->until(fn () => $blocked() === $before + 3);
		$this->tell('go');
		foreach ([$first, ...$others] as $process) {
			$this->assertSame([0, 'computed'], [$process->wait(), $process->output()]);
		}
		$this->assertNothingSaid();
	}

	private function computeOnce(): Process
	{
		return $this->phpProcess('-r', Process::EVALUATE, <<<'CODE'
			use Illuminate\Support\Facades\Cache;
			echo Cache::get('best') ?? Cache::lock('compute:best', 60)->block(30, fn () => Cache::remember('best', 300, function () {
				App\Channel::say('computing', []);
				App\Channel::await('go');
				return 'computed';
			}));
			CODE);
	}

	public function testCommands(): void
	{
		$this->assertSame(0, Artisan::call('redislock:inspect', ['name' => 'a']));
		$this->assertStringContainsString("free\nlooked under the prefix \"app:$this->id:\". For a tenant's lock, see docs/laravel/tenants.md#commands\nlast fence: none\nwaiting processes: no\nparked jobs: 0\nprefix for the command-line tool: --prefix=app:$this->id:\n", Artisan::output());

		$lock = Cache::lock('a', 100);
		$lock->get();
		$owner = $lock->owner();
		$this->assertSame(0, Artisan::call('redislock:inspect', ['name' => 'a', '--token' => true]));
		$this->assertMatchesRegularExpression("/^held by $owner for \d+\.\d more seconds\nlast fence: {$lock->fence()}\n/", Artisan::output());
		$this->assertSame(0, Artisan::call('redislock:inspect', ['name' => 'a', '--json' => true, '--token' => true]));
		$said = json_decode(Artisan::output(), true, 9, JSON_THROW_ON_ERROR);
		$this->assertSame([true, $owner, $lock->fence(), false], [$said['held'], $said['token'], $said['fence'], $said['waiters']]);
		$this->assertIsFloat($said['remaining']);
		$this->assertSame($this->key('a'), "$said[prefix]a");

		$this->assertSame(1, Artisan::call('redislock:release', ['name' => 'a', 'token' => 'other']));
		$this->assertStringContainsString('is not held with that owner token', Artisan::output());
		$this->assertTrue($lock->isOwnedByCurrentProcess());
		$this->assertSame(0, Artisan::call('redislock:release', ['name' => 'a', 'token' => $owner]));
		$this->assertFalse($lock->isOwnedByCurrentProcess());

		Cache::store('stock')->lock('b', 0, "\xff")->get();
		$this->assertSame(0, Artisan::call('redislock:inspect', ['name' => 'b']));
		$this->assertStringContainsString('with no expiry', Artisan::output());
		$this->assertSame(0, Artisan::call('redislock:inspect', ['name' => 'b', '--json' => true]));
		$this->assertNull(json_decode(Artisan::output(), true, 9, JSON_THROW_ON_ERROR)['remaining']);

		foreach ([['redislock:inspect', []], ['redislock:release', ['token' => 'x']]] as [$command, $arguments]) {
			$this->assertSame(2, Artisan::call($command, ['name' => 'a', '--store' => 'dead'] + $arguments));
			$this->assertSame(2, Artisan::call($command, ['name' => '', '--store' => null] + $arguments));
			$this->assertSame(2, Artisan::call($command, ['name' => 'a', '--store' => 'array'] + $arguments));
		}
	}

	/** CACHE_STORE=database, as in a new application. */
	public function testTheCommandLineToolFindsTheLocks(): void
	{
		Cache::lock('invoice:17', 100)->get();
		$tool = fn (string ...$words) => $this->artisanProcess('redislock', ...$words);
		$listed = $tool('ls', '--held', 'invoice:*', '--json');
		$this->assertSame(0, $listed->wait(), $listed->output());
		$this->assertSame('invoice:17', json_decode($listed->output(), true)['name'], $listed->output());
		$this->assertSame([0, 1], [$tool('inspect', '--test', 'invoice:17')->wait(), $tool('inspect', '--test', 'invoice:18')->wait()]);
		$help = $tool();
		$this->assertSame(64, $help->wait());
		$this->assertStringContainsString('list locks with their holders', $help->output());

		// Ctrl-C reaches both processes, and the tool decides what it means.
		$watch = $tool('watch', 'invoice:17');
		$this->until(fn () => str_contains($watch->output(), 'held'));
		$watch->signal(SIGINT);
		Cache::lock('invoice:17')->forceRelease();
		$this->until(fn () => str_contains($watch->output(), 'free'));
		posix_kill((int) shell_exec("ps -o pid= --ppid $watch->pid"), SIGINT);
		$this->assertNotSame(-SIGINT, $watch->wait());

		$servers = fn () => $this->app->make('cache')->build(config('cache.stores.redislock'))->getStore()->toolEnvironment()['REDISLOCK_SERVERS'];
		config(['redislock.login' => fn () => 'a/b', 'database.redis.default.username' => 'app', 'database.redis.default.password' => 'old']);
		$this->assertStringStartsWith('redis://app:a%2Fb@127.0.0.1:', $servers());
		config(['redislock.login' => fn () => ['other', 'c']]);
		$this->assertStringStartsWith('redis://other:c@127.0.0.1:', $servers());
	}

	public function testAStoreThatCannotMakeTheLock(): void
	{
		config(['cache.default' => 'database', 'cache.stores.database' => ['driver' => 'database', 'table' => 'cache']]);
		$this->assertStringContainsString('a RedisLock\Testing\FakeClient, or set CACHE_STORE=redislock in phpunit.xml', $this->complaint(null));
		$this->useEnvironment('production');
		foreach ([
			'"database" cannot create this lock because its driver is not "redislock". Set CACHE_STORE=redislock in .env, or REDISLOCK_STORE=redislock if' => null,
			'"array" cannot create this lock because its driver is not "redislock". Use one of these stores: redislock, dead' => 'array',
		] as $message => $store) {
			$this->assertStringContainsString($message, $this->complaint($store));
		}
		$this->assertStringContainsString('#moving-the-locks to change CACHE_STORE', $this->complaint(null));
		config(['cache.stores' => ['database' => config('cache.stores.database')]]);
		$this->assertStringContainsString('In config/cache.php, add a store with the driver "redislock" or "redis"', $this->complaint(null));
	}

	private function complaint(?string $store): string
	{
		try {
			$this->app->make(LockStores::class)->get($store);
		} catch (LogicException $problem) {
			return $problem->getMessage();
		}
		$this->fail("it can: $store");
	}

	public function testTheConfigurationCanBePublished(): void
	{
		$file = $this->app->configPath('redislock.php');
		@unlink($file);
		try {
			$this->assertSame(0, Artisan::call('vendor:publish', ['--tag' => 'redislock-config']));
			$this->assertSame(config('redislock'), require $file);
		} finally {
			@unlink($file);
		}
	}
}
