<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use App\Jobs\FencedJob;
use Illuminate\Cache\Limiters\LimiterTimeoutException;
use Illuminate\Support\Facades\Cache;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\NotAcquiredException;
use RuntimeException;

/** Cache::funnel(): at most so many at a time. */
#[Group('since-12')]
final class FunnelTest extends ApplicationTestCase
{
	public function testTheLimit(): void
	{
		$in = fn (callable $do) => Cache::funnel('api')->limit(2)->block(0)->then($do, fn (LimiterTimeoutException $problem) => 'full');
		$this->assertSame('full', $in(fn () => $in(fn () => $in(fn () => 'a third one is in'))));
		$this->assertSame('in', $in(fn () => $in(fn () => 'in')), 'a place was not given back');
		try {
			$in(fn () => throw new RuntimeException('mine'));
			$this->fail('the exception is gone');
		} catch (RuntimeException $problem) {
			$this->assertSame('mine', $problem->getMessage());
		}
		$this->assertSame('in', $in(fn () => $in(fn () => 'in')), 'the one that failed has kept its place');
	}

	public function testEveryWayInCountsAgainstEveryOther(): void
	{
		config(['cache.stores.failover' => ['driver' => 'failover', 'stores' => ['redislock', 'array']]]);
		$ways = array_map(
			fn ($cache) => fn ($work) => $cache->funnel('api')->limit(1)->block(0)->then($work, fn () => 'full'),
			['store' => Cache::store(), 'memo' => Cache::memo(), 'tags' => Cache::tags('x'), 'failover' => Cache::store('failover'), 'both' => Cache::memo('failover'), 'stock' => Cache::store('stock')],
		);
		// A job takes the permit alone.
		$ways['job'] = function ($work) {
			try {
				return (new Fenced('api'))->atMost(1)->handle(new FencedJob('a'), $work);
			} catch (NotAcquiredException) {
				return 'full';
			}
		};
		foreach ($ways as $first => $outer) {
			foreach ($ways as $second => $inner) {
				// Laravel's own driver knows nothing of Fenced.
				$expected = array_diff(['job', 'stock'], [$first, $second]) === [] ? 'in' : 'full';
				$this->assertSame([$expected], $outer(fn () => [$inner(fn () => 'in')]), "$second inside $first");
			}
		}
	}

	public function testWaitingForAWorkerOnLaravelsDriver(): void
	{
		$waiter = Cache::store('stock')->funnel('api')->limit(2)->then(fn () => Cache::store('stock')->funnel('api')->limit(2)->then(function () {
			$waiter = $this->artisanProcess('test:funnel', 'api', '1');
			$this->until(fn () => $this->redis()->exists($this->key('api:semaphore')) === 1);
			$this->assertNothingSaid();
			return $waiter;
		}));
		$this->assertSame('got it', $this->hear()['what']);
		$this->assertSame(0, $waiter->wait(), $waiter->output());
	}

	public function testOnAQuorum(): void
	{
		require_once __DIR__ . '/../../../tests/php/include/sentinel.inc';
		$servers = [\RedisServer::start(tcp: true), \RedisServer::start(tcp: true), \RedisServer::start(tcp: true)];
		config(['cache.stores.redislock.servers' => array_map(fn ($server) => "redis://127.0.0.1:$server->port", $servers)]);
		$this->store()->client()->initializeQuorum();
		$inner = fn () => [Cache::memo()->funnel('api')->limit(1)->block(0)->then(fn () => 'in', fn () => 'full')];
		$this->assertSame(['full'], Cache::funnel('api')->limit(1)->then($inner));
	}

	public function testInOrderOfArrival(): void
	{
		$redis = $this->redis();
		$blocked = fn (): int => (int) $redis->info('clients')['blocked_clients'];
		$before = $blocked();
		$funnel = Cache::funnel('api')->limit(2);
		// One of the two places stays taken, so they go one after another.
		$funnel->then(function () use ($funnel, $blocked, $before): void {
			$waiters = $funnel->then(function () use ($blocked, $before): array {
				$waiters = [];
				foreach ([1, 2, 3, 4, 5] as $number) {
					$waiters[] = $this->artisanProcess('test:funnel', 'api', (string) $number);
					$this->until(fn () => $blocked() === $before + $number);
				}
				return $waiters;
			});
			foreach ($waiters as $number => $waiter) {
				$this->assertSame((string) ($number + 1), $this->hear()['number']);
			}
			foreach ($waiters as $waiter) {
				$this->assertSame(0, $waiter->wait(), $waiter->output());
			}
		});
	}

	public function testWhatLaravelAllows(): void
	{
		$full = fn () => 'full';
		// A lock of the same name is another one: it may be taken inside.
		$this->assertTrue(Cache::funnel('api')->limit(1)->releaseAfter(0)->then(fn () => Cache::lock('api', 10)->get()));
		$this->assertSame('full', Cache::funnel('api')->limit(0)->block(0)->then(fn () => 'in', $full));
		$this->assertSame('in', Cache::funnel('api')->limit(2000)->then(fn () => 'in'));
		$this->assertSame('in', Cache::funnel('api')->limit(1)->block(-1)->then(fn () => 'in', $full));
		$this->expectException(InvalidArgumentException::class);
		Cache::funnel('a}:redislock:b')->limit(1)->then(fn () => 'in');
	}
}
