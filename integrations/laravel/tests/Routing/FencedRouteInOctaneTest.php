<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing;

use Illuminate\Support\Facades\Cache;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Tests\Support\OctaneRequests;
use RedisLock\Laravel\Tests\Support\RouteTestCase;

#[Group('octane')]
final class FencedRouteInOctaneTest extends RouteTestCase
{
	public function testEachRequestHasItsOwnLockFenceAndLastCheck(): void
	{
		$this->prepare('mysql')->route();
		$this->route(uri: '/late/{counter}', action: fn () => $this->addTooLate());
		$this->route(uri: '/refused/{counter}', others: [self::hook(static fn () => abort(403))]);
		$this->route(uri: '/switch/{counter}', others: [self::hook(static fn () => config(['cache.prefix' => 'b']))]);
		$octane = new OctaneRequests($this->app);
		$this->assertTrue($octane->send(static fn () => Cache::lock('counter:2', 60)->get()));
		$paths = ['/1', '/switch/1', '/2', '/refused/1', '/1', '/switch/1', '/late/1'];
		$this->assertSame([200, 500, 409, 403, 200, 500, 500], array_map($octane->post(...), $paths));
		$this->assertSame(13, $octane->send(self::add(...)));
		$this->assertSame(200, $octane->post('/1'));
		$this->assertCounters(14, 0);
	}
}
