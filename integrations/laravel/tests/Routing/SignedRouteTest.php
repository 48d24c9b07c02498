<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing;

use Closure;
use Illuminate\Routing\Middleware\ValidateSignature;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Route;
use Illuminate\Support\Facades\URL;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Tests\Support\RouteTestCase;

/** A locked route behind "signed". */
final class SignedRouteTest extends RouteTestCase
{
	#[TestWith(['signed', true, ''])]
	#[TestWith(['signed:relative', false, ''])]
	#[TestWith(['signed:source', true, '&source=mail'])]
	public function testOnlyASignedRequestTakesTheLock(string $check, bool $isAbsolute, string $ignored): void
	{
		$this->prepare();
		$url = $this->sign([$check], $isAbsolute) . $ignored;
		$attempts = RedisLock::stats()['attempts'];
		$this->postJson('/1')->assertForbidden();
		$this->postJson(str_replace('/1?', '/2?', $url))->assertForbidden();
		$this->postJson(URL::signedRoute('add', 1, now()->subMinute(), $isAbsolute))->assertForbidden();
		// Laravel runs the bindings first, also without a lock.
		$this->postJson('/9')->assertNotFound();
		$this->assertSame($attempts, RedisLock::stats()['attempts']);
		$this->assertSame([0], $this->column('SELECT COUNT(*) FROM redislock_fences WHERE fence > 0'));

		$this->postJson($url)->assertContent('1');
		$this->assertSame($attempts + 1, RedisLock::stats()['attempts']);
		$this->assertCounters(1, 0);
	}

	/**
	 * The route checks a signature before the lock too. If later middleware changes the signing key or the URL, a valid
	 * link fails that check, and gets a 403 response while the lock is unavailable. The application avoids that by
	 * moving such middleware before the lock.
	 */
	#[TestWith([false])]
	#[TestWith([true])]
	public function testAStrangerIsNotToldThatTheLockIsUnavailable(bool $hasOwnMiddleware): void
	{
		$this->prepare();
		$url = $this->sign([...$hasOwnMiddleware ? [self::hook(static fn () => null)] : [], 'signed']);
		$this->assertTrue(Cache::lock('counter:1', 60)->get());
		$this->postJson($url)->assertConflict();
		$this->postJson('/1')->assertForbidden()->assertHeaderMissing('Retry-After');
		config(['redislock.store' => 'dead']);
		$this->postJson($url)->assertServiceUnavailable();
		$this->postJson('/1')->assertForbidden();
		$this->assertCounters(0, 0);
	}

	public function testEarlierMiddlewareRunsOnceUnderTheLockAndMayChooseTheKey(): void
	{
		$this->prepare();
		$held = [];
		$chooseKey = self::hook(static function () use (&$held): void {
			$held[] = Fences::holder('counter:1') !== null;
			config(['app.key' => 'of the tenant']);
		});
		config(['app.key' => 'of the tenant']);
		$url = $this->sign([$chooseKey, 'signed']);
		foreach ([$url => 200, '/1' => 403] as $path => $status) {
			config(['app.key' => 'central']);
			$this->postJson($path)->assertStatus($status);
		}
		$this->assertSame([true, true], $held);
		$this->assertCounters(1, 0);
	}

	public function testTheControllerNeverRunsWithoutItsLock(): void
	{
		$this->prepare();
		config(['app.key' => 'of the tenant']);
		$url = $this->sign(['signed']);
		config(['app.key' => 'central']);
		Route::bind('counter', static function (string $id): string {
			config(['app.key' => 'of the tenant']);
			return $id;
		});
		$this->postJson($url)->assertForbidden();
		$this->assertCounters(0, 0);
	}

	public function testASubclassThatUsesUpALinkIsAskedOnce(): void
	{
		$this->prepare();
		$check = new class extends ValidateSignature {
			public int $calls = 0;

			public function handle($request, Closure $next, ...$args)
			{
				$this->calls++;
				return parent::handle($request, $next, ...$args);
			}
		};
		app()->instance(ValidateSignature::class, $check);
		$this->postJson($this->sign(['signed']))->assertContent('1');
		$this->assertSame(1, $check->calls);
	}

	/** Adds the route, and returns its link for the first counter. */
	private function sign(array $middleware, bool $isAbsolute = true): string
	{
		$this->route(others: $middleware)->name('add');
		Route::getRoutes()->refreshNameLookups();
		return URL::signedRoute('add', 1, absolute: $isAbsolute);
	}
}
