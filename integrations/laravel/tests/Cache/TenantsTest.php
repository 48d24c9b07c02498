<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use Closure;
use Illuminate\Cache\CacheManager;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Redis;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisException;
use RedisLock\Laravel\CacheDriver;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisServer;

require_once __DIR__ . '/../../../../tests/php/include/server.inc';

/** The ways in which packages switch tenants. Laravel's driver says where each tenant's lock belongs. */
final class TenantsTest extends ApplicationTestCase
{
	/** @return iterable<string, array{string, Closure(int): mixed}> */
	public static function switches(): iterable
	{
		$anew = static function (array $settings): void {
			config($settings);
			app()->forgetInstance('redis');
			Cache::forgetDriver(['stock', 'redislock']);
		};
		$both = [
			'prefix of the store' => static fn (int $tenant) => array_map(
				static fn (string $store) => Cache::store($store)->setPrefix(config('cache.prefix') . "$tenant:"),
				['stock', 'redislock'],
			),
			'configured prefix' => static fn (int $tenant) => $anew(['database.redis.options.prefix' => "$tenant:"]),
			'configured database' => static fn (int $tenant) => $anew(['database.redis.default.database' => $tenant]),
		];
		$only = [
			'phpredis' => [
				'live prefix' => static fn (int $tenant) => Redis::client()->setOption(\Redis::OPT_PREFIX, "$tenant:"),
				'live database' => static fn (int $tenant) => Redis::select($tenant),
			],
			'predis' => [
				'live prefix' => static fn (int $tenant) =>
					Redis::client()->getOptions()->prefix->setPrefix("$tenant:"),
			],
		];
		foreach ($only as $client => $switches) {
			foreach ($both + $switches as $name => $switch) {
				yield "$client: $name" => [$client, $switch];
			}
		}
	}

	#[DataProvider('switches')]
	public function testEachTenantHasItsOwnLock(string $client, Closure $switch): void
	{
		$this->useClient($client);
		$take = static fn (string $store) => Cache::store($store)->lock('a', 100)->get();
		$this->assertTrue($take('redislock'));
		$locks = [];
		foreach ([5, 6] as $tenant) {
			$switch($tenant);
			$this->assertTrue(($locks[$tenant] = Cache::lock('a', 100))->get());
			$this->assertFalse($take('stock'));
		}
		$this->assertTrue($locks[5]->release());
		$this->assertFalse($take('stock'));
		$switch(5);
		$this->assertSame([true, false], [$take('stock'), $take('redislock')]);
	}

	public function testTheTenantAfterAnOutage(): void
	{
		$server = RedisServer::start(tcp: true);
		config(['database.redis.default' => ['host' => '127.0.0.1', 'port' => $server->port]]);
		$this->app->forgetInstance('redis');
		Cache::forgetDriver('redislock');
		$client = Redis::client();
		$switch = static fn (int $id) => $client->setOption(\Redis::OPT_PREFIX, "$id:") && $client->select($id);
		$keysIn = fn (int $database) => Cache::lock('a', 100)->get(function () use ($server, $database) {
			return tap($server->connect())->must('SELECT', (string) $database)->must('KEYS', '*:a');
		});

		$this->assertCount(1, $keysIn(0));
		// A lock with an owner takes another way through the store than a plain one.
		$switch(5);
		$this->assertTrue(Cache::lock('b', 100, 'owner')->get());
		$this->assertSame(["5:$this->id:a"], $keysIn(5));
		$switch(6);
		$this->assertTrue(Cache::lock('b', 100, 'owner')->get());
		$switch(5);
		$this->assertSame(["5:$this->id:a"], $keysIn(5));

		$server->kill();
		$this->assertThrows(fn () => $client->ping(), RedisException::class);
		$server->boot();
		$this->assertFalse($client->getHost(), 'phpredis has given up');
		$this->assertSame(["5:$this->id:a"], $keysIn(5));
		$client->setOption(\Redis::OPT_PREFIX, '7:');
		$this->assertSame(["7:$this->id:a"], $keysIn(5));
	}

	#[DataProvider('clients')]
	public function testAChangeOfTheConfigurationThatLaravelIgnores(string $client): void
	{
		$this->useClient($client);
		Cache::get('page');
		config(['database.redis.options.prefix' => 'tenant:', 'database.redis.default.database' => 5]);
		$this->assertTrue(Cache::lock('a', 100)->get());
		$this->assertFalse(Cache::store('stock')->lock('a', 100)->get());
		$this->assertFalse(Cache::lock('a', 100)->get());
	}

	public function testEveryCacheManagerHasTheDriver(): void
	{
		$this->assertTrue(Cache::lock('a', 100)->get());
		$make = fn () => new class ($this->app) extends CacheManager {
		};
		$managers = [
			fn () => tap($this->app)->extend('cache', $make)->make('cache'),
			fn () => tap($this->app)->instance('cache', $make())->make('cache'),
			fn () => tap($this->app)->singleton('cache', $make)->make('cache'),
			fn () => tap($this->app)->bind('globalCache', $make)->make('globalCache'),
			fn () => tap($make(), CacheDriver::addTo(...)),
		];
		foreach ($managers as $manager) {
			$this->assertFalse($manager()->tags('tenant')->lock('a', 100)->get());
		}
	}

	public function testALockOpensNoConnectionOfLaravel(): void
	{
		$this->assertSame(7, Cache::lock('a', 100)->get(fn () => 7));
		$this->assertEmpty(Redis::connections());
	}
}
