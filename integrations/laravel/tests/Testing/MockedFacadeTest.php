<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Testing;

use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Facade;
use Illuminate\Support\Facades\Redis;
use Illuminate\Support\Facades\Route;
use JMac\Testing\Double;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use stdClass;

/** An application's test mocks a facade, and expects no call that WithoutOverlapping would not make. */
final class MockedFacadeTest extends ApplicationTestCase
{
	protected function environment(): array
	{
		return parent::environment() + ['APP_ENV' => 'testing', 'CACHE_STORE' => 'array'];
	}

	public static function facades(): iterable
	{
		yield 'DB' => [DB::class, 'purge'];
		yield 'Redis' => [Redis::class, 'purge'];
		yield 'Auth' => [Auth::class, 'forgetGuards'];
		yield 'Route' => [Route::class, 'getMiddleware'];
	}

	#[DataProvider('facades')]
	public function testMockery(string $facade, string $method): void
	{
		$facade::expects($method);
		$this->runJob($facade, $method);
	}

	#[DataProvider('facades')]
	public function testAStrictDouble(string $facade, string $method): void
	{
		$real = $facade::getFacadeRoot();
		// Laravel 11 and 12 do not know Double, and would call it when they end the test.
		$this->beforeApplicationDestroyed(static fn () => $facade::swap($real));
		$facade::swap($double = Double::for($real)->strict());
		$double->expects($method);
		$this->runJob($facade, $method);
		Double::verify($double);
	}

	#[Group('since-13')]
	#[DataProvider('facades')]
	public function testUseDouble(string $facade, string $method): void
	{
		Facade::useDouble();
		try {
			$facade::shouldReceive($method);
			$this->runJob($facade, $method);
			Double::verify($facade::getFacadeRoot());
		} finally {
			Facade::useMockery();
		}
	}

	private function runJob(string $facade, string $method): void
	{
		$work = static function () use ($facade, $method): string {
			$facade::$method();
			return 'ran';
		};
		$this->assertSame('ran', Fenced::writes('a')->fenceWrites(false)->handle(new stdClass(), $work));
	}
}
