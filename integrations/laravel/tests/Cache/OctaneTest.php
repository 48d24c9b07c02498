<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use App\Jobs\UniqueJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Tests\Support\OctaneRequests;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RedisLock\LockProvider;

/** A cache store outlives the container of the request that made it. */
#[Group('octane')]
final class OctaneTest extends QueueTestCase
{
	#[DataProvider('clients')]
	public function testLocksOfLaterRequests(string $client): void
	{
		$this->useClient($client);
		$octane = new OctaneRequests($this->app);
		$octane->send(fn () => Cache::get('page'));
		$owner = $octane->send(fn () => tap(Cache::lock('a', 365 * 86400))->get()->owner());
		$this->assertFalse($octane->send(fn () => Cache::lock('a', 100)->get()));
		$this->assertNull($octane->send(fn () => app(LockProvider::class)->lock('a')->acquire()));
		$this->assertFalse($octane->send(fn () => Cache::restoreLock('a', 'other')->release()));
		$this->assertTrue($octane->send(fn () => Cache::restoreLock('a', $owner)->release()));
	}

	public function testAUniqueJobOfALaterRequestCarriesItsOwner(): void
	{
		$octane = new OctaneRequests($this->app);
		$octane->send(fn () => Cache::get('page'));
		$octane->send(static function (): void {
			dispatch(new UniqueJob('a'));
		});
		$owner = $this->assertLocked(self::uniqueName(new UniqueJob('a')));
		$this->assertStringContainsString($owner, $octane->send(fn () => Queue::pop()->getRawBody()));
	}

	public function testEachRequestHasItsOwnConfiguration(): void
	{
		$octane = new OctaneRequests($this->app);
		$take = fn (string $tenant) => $octane->send(function () use ($tenant) {
			config(['cache.prefix' => "$this->id:$tenant:"]);
			return Cache::forgetDriver()->lock('a', 100)->get();
		});
		$this->assertSame([true, true, false], array_map($take, ['1', '2', '1']));
		$this->assertLocked('2:a');
	}
}
