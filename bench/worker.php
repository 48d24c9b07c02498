<?php
/* A process that uses one library for locks, all in the same shape, and says how long it took. */
declare(strict_types=1);

namespace Bench;

is_file(__DIR__ . '/.peers/vendor/autoload.php') && require __DIR__ . '/.peers/vendor/autoload.php';
// Our packages, as they are here.
spl_autoload_register(static function (string $class): void {
	if (preg_match('~^RedisLock\\\\(\w+)\\\\(.+)$~', $class, $found) === 1) {
		$folder = $found[1] === 'Tool' ? 'tool' : 'integrations/' . strtolower($found[1]) . '/src';
		require __DIR__ . "/../$folder/" . strtr($found[2], '\\', '/') . '.php';
	}
});

const LEASE = 60;
const COMPARE_AND_DELETE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) else return 0 end";

/** A fence that grows like ours, as a careful developer would write it. */
const SET_WITH_FENCE = <<<'LUA'
	if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 0 end
	local time = redis.call('TIME')
	local fence = time[1] .. string.sub('000000' .. time[2], -6)
	local stored = redis.call('GET', KEYS[2])
	if stored and tonumber(stored) >= tonumber(fence) then fence = string.format('%.0f', tonumber(stored) + 1) end
	redis.call('SET', KEYS[2], fence, 'PX', 604800000)
	return fence
	LUA;

/** A message of Messenger, which works on an account. */
class Job
{
	public function __construct(public readonly int $account)
	{
	}
}

/** The same, with the attribute of redislock/symfony. */
#[\RedisLock\Symfony\Messenger\Locked('account:{account}')]
final class LockedJob extends Job
{
}

/** @return array{string, int} as phpredis wants it */
function address(string $dsn): array
{
	return str_starts_with($dsn, 'unix://') ? [substr($dsn, 7), 0] : [parse_url($dsn, PHP_URL_HOST), parse_url($dsn, PHP_URL_PORT)];
}

function phpredis(string $dsn): \Redis
{
	$redis = new \Redis();
	$redis->connect(...[...address($dsn), 1.0]);
	return $redis;
}

/** Boots a small application. @param string $driver of the cache: redis is Laravel's own */
function laravel(string $driver, string $dsn, bool $confirm = true): void
{
	[$host, $port] = address($dsn);
	$app = new \Illuminate\Foundation\Application(__DIR__);
	$app->instance('config', new \Illuminate\Config\Repository([
		'cache' => ['default' => 'redis', 'prefix' => "$driver$confirm:", 'stores' => ['redis' => ['driver' => $driver, 'connection' => 'default']]],
		'redislock' => ['confirm_release' => $confirm],
		'database' => ['redis' => ['client' => 'phpredis', 'default' => ['host' => $host, 'port' => $port, 'database' => 0]]],
	]));
	$app->register(\Illuminate\Redis\RedisServiceProvider::class);
	$app->register(\Illuminate\Cache\CacheServiceProvider::class);
	$app->register(\RedisLock\Laravel\RedisLockServiceProvider::class);
	$app->boot();
	\Illuminate\Support\Facades\Facade::setFacadeApplication($app);
}

/** @param list<string> $dsns several: a quorum */
function symfony(array $dsns): \Symfony\Component\Lock\LockFactory
{
	$stores = array_map(static fn (string $dsn) => new \Symfony\Component\Lock\Store\RedisStore(phpredis($dsn), LEASE), $dsns);
	return new \Symfony\Component\Lock\LockFactory(count($dsns) === 1
		? $stores[0]
		: new \Symfony\Component\Lock\Store\CombinedStore($stores, new \Symfony\Component\Lock\Strategy\ConsensusStrategy()));
}

/** A bus that handles a message at once. @return \Closure(Job): mixed */
function messenger(\Closure $handler, \Symfony\Component\Messenger\Middleware\MiddlewareInterface ...$middlewares): \Closure
{
	$handlers = new \Symfony\Component\Messenger\Handler\HandlersLocator([Job::class => [$handler]]);
	$handling = new \Symfony\Component\Messenger\Middleware\HandleMessageMiddleware($handlers);
	return (new \Symfony\Component\Messenger\MessageBus([...$middlewares, $handling]))->dispatch(...);
}

/**
 * One lock of a library.
 *
 * @param non-empty-list<string> $dsns several: a quorum, which only redislock and Symfony have
 * @return array{0: \Closure(float): mixed, 1?: \Closure(): mixed, 2?: \Closure(): mixed} take it, waiting for so many seconds;
 *         give it back, if the first has not done that already; what comes before, and is not measured
 */
function library(string $name, array $dsns): array
{
	switch ($name) {
		case 'Laravel':
		case 'Laravel with redislock':
		case 'Laravel, unconfirmed':
		case 'Laravel, connected':
			laravel($name === 'Laravel' ? 'redis' : 'redislock', $dsns[0], $name !== 'Laravel, unconfirmed');
			$name === 'Laravel, connected' && \Illuminate\Support\Facades\Redis::ping();
			return [static fn () => \Illuminate\Support\Facades\Cache::lock('job', LEASE)->get(static fn () => true)];
		case 'Laravel, waiting':
			laravel('redis', $dsns[0]);
			$lock = \Illuminate\Support\Facades\Cache::lock('job', LEASE);
			return [static fn (float $wait) => $lock->block((int) $wait), $lock->release(...)];
		case 'Messenger':
			$locks = symfony($dsns);
			$dispatch = messenger(static function (Job $job) use ($locks): void {
				$lock = $locks->createLock("account:$job->account", LEASE);
				$lock->acquire() || throw new \LogicException('the lock was not free');
				$lock->release();
			});
			return [static fn () => $dispatch(new Job(7))];
		case 'Messenger with redislock':
		case 'Messenger, unconfirmed':
			$client = new \RedisLock\Client($dsns, "$name:");
			$nothing = new \Illuminate\Container\Container();
			$dispatch = messenger(static fn (Job $job, \RedisLock\Symfony\Messenger\MessageLock $lock) => $lock->fence, new \RedisLock\Symfony\Messenger\LockMiddleware(
				static fn () => $client,
				new \RedisLock\Symfony\Requirements\Requirements(LEASE, 0.0),
				new \RedisLock\Symfony\Handling\KeptLocks(),
				new \RedisLock\Symfony\Requeueing\Backoff(),
				$nothing,
				new \Symfony\Component\Messenger\Transport\Sender\SendersLocator([], $nothing),
				confirmRelease: $name !== 'Messenger, unconfirmed',
			));
			return [static fn () => $dispatch(new LockedJob(7))];
		case 'Symfony':
			$lock = symfony($dsns)->createLock('symfony', LEASE);
			return [static fn (float $wait) => $lock->acquire($wait > 0), static function () use ($lock): bool {
				$lock->release();
				return true;
			}];
		case 'redislock, with holder details':
			$lock = (new \RedisLock\Client($dsns, 'bench:'))->lock('detailed', LEASE, label: 'App\Jobs\ImportOrders 1234567');
			return [$lock->acquire(...), $lock->release(...)];
		case 'redislock semaphore':
			$permit = (new \RedisLock\Client($dsns, 'bench:'))->semaphore('api', 5, LEASE);
			return [static fn (float $wait) => $permit->acquire($wait), $permit->release(...)];
		case 'Laravel funnel':
			laravel('redis', $dsns[0]);
			return [static fn (float $wait, \Closure $work) => \Illuminate\Support\Facades\Redis::funnel('api')->limit(5)
				->releaseAfter(LEASE)->block((int) $wait)->then($work)];
		case 'phpredis by hand':
		case 'phpredis by hand, with a fence':
			$redis = phpredis($dsns[0]);
			$release = $redis->script('load', COMPARE_AND_DELETE);
			$fenced = $redis->script('load', SET_WITH_FENCE);
			$token = '';
			return [static function () use ($redis, $name, $fenced, &$token): bool {
				$token = bin2hex(random_bytes(16));
				return (bool) ($name === 'phpredis by hand'
					? $redis->set('{lock}', $token, ['nx', 'px' => LEASE * 1000])
					: $redis->evalSha($fenced, ['{lock}', '{lock}:fence', $token, LEASE * 1000], 2));
			}, static function () use ($redis, $release, &$token): bool {
				return $redis->evalSha($release, ['{lock}', $token], 1) === 1;
			}];
		case 'redislock, release(confirm: false)':
			$lock = (new \RedisLock\Client($dsns, 'bench:'))->lock($name, LEASE);
			return [$lock->acquire(...), static fn () => $lock->release(confirm: false)];
		case 'redislock, new connection':
			// The second address is for this: whoever uses another connection closes the one that was idle.
			ini_set('redislock.idle_timeout', '0.001');
			$lock = (new \RedisLock\Client($dsns[0], 'bench:'))->lock($name, LEASE);
			$other = (new \RedisLock\Client($dsns[1], 'bench:'))->lock($name, LEASE);
			return [$lock->acquire(...), $lock->release(...), static function () use ($other): void {
				usleep(1100);
				$other->acquire();
				$other->release();
			}];
	}
	// Of this build or another one, with other settings.
	str_starts_with($name, 'redislock') || throw new \ValueError("unknown library: $name");
	$lock = (new \RedisLock\Client($dsns, 'bench:'))->lock($name, LEASE);
	return [$lock->acquire(...), $lock->release(...)];
}

/** Takes the lock and gives it back. Returns the seconds of one time. */
function cycles(array $lock, int $count): float
{
	[$take, $give, $prepare] = $lock + [1 => null, 2 => null];
	$begin = hrtime(true);
	for ($i = 0; $i < $count; $i++) {
		if ($prepare !== null) {
			$pause = hrtime(true);
			$prepare();
			$begin += hrtime(true) - $pause;
		}
		$take(0.0) || throw new \LogicException('the lock was not free');
		$give === null || $give() || throw new \LogicException('the lock was not ours');
	}
	return (hrtime(true) - $begin) / 1e9 / $count;
}

/** Takes and gives back for so many seconds, with so many microseconds of work. @return array{int, float} how often, the longest wait */
function turns(array $lock, float $seconds, int $work): array
{
	[$turns, $longest, $begun] = [0, 0.0, 0];
	$work = static function () use ($work, &$longest, &$begun): void {
		$longest = max($longest, (hrtime(true) - $begun) / 1e9);
		$work === 0 || usleep($work);
	};
	for ($end = hrtime(true) + $seconds * 1e9; ($begun = hrtime(true)) < $end; $turns++) {
		$lock[0](LEASE, $work);
		if (isset($lock[1])) {
			$work();
			$lock[1]();
		}
	}
	return [$turns, $longest];
}

/** Does what bench/run says, and answers each time. @param array{string, list<string>} $argument library and servers */
function serve(array $argument): void
{
	$lock = library(...$argument);
	while ([$what, $count] = hear()) {
		switch ($what) {
			case 'cycles':
				tell(cycles($lock, $count));
				break;
			case 'turns':
				tell(turns($lock, ...$count));
				break;
			case 'take':
				$lock[0](0.0);
				tell('taken');
				break;
			case 'give':
				$now = hrtime(true);
				$lock[1]();
				tell($now);
				break;
			case 'wait':
				$lock[0](LEASE);
				$now = hrtime(true);
				$lock[1]();
				tell($now);
		}
	}
}
