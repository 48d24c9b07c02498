--TEST--
The CLI only speaks of waiters, because it sees neither requeued jobs nor the waiters on a quorum
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
--FILE--
<?php
require __DIR__ . '/tool.inc';

/** @return list<string> what inspect, ls and top say about the waiters of the lock "job" */
function waiting(array $environment = []): array
{
	$find = function (string $pattern, array $words) use ($environment): string {
		$out = tool($words, $environment)['out'];
		return preg_match($pattern, $out, $found) === 1 ? $found[1] : $out;
	};
	$cell = '/^job .*  (yes|no waiter|unknown|no)\b/m';
	return [
		$find('/^waiting +(.*)$/m', ['inspect', 'job']),
		$find($cell, ['ls', 'job']),
		$find($cell, ['top', '--count', '1', '-i', '0.2', 'job']),
	];
}

$server = RedisServer::start();
$environment = ['REDISLOCK_SERVERS' => $server->dsn(), 'REDISLOCK_PREFIX' => 'shop:'];
$client = $server->client('shop:');
$lock = $client->lock('job', 600.0);
$lock->acquire();
same(array_fill(0, 3, 'no waiter'), waiting($environment), 'without a waiter');
mkdir("$server->dir/vendor/redislock/laravel", recursive: true);
$inspect = fn (array $more) => tool(['inspect', 'job'], $more + $environment, folder: $server->dir)['out'];
check(str_contains($inspect([]), '`php artisan redislock inspect` also counts'), "in an application's folder");
check(str_ends_with($inspect(['REDISLOCK_CONSOLE' => 'REDISLOCK_PREFIX']), "no waiter\n"), 'through its console');
$waiter = new Worker('(new RedisLock\Client($argument, "shop:"))->lock("job")->acquire(600.0);', $server->dsn());
wait_until(fn () => $client->inspect('job')['waiters'], 'it waits');
same(array_fill(0, 3, 'yes'), waiting($environment), 'with a waiter');

$nodes = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
$environment['REDISLOCK_SERVERS'] = implode(',', array_map(fn (RedisServer $node) => $node->dsn(), $nodes));
$quorum = new RedisLock\Client($environment['REDISLOCK_SERVERS'], 'shop:', 20.0, 20.0);
$quorum->initializeQuorum();
$held = $quorum->lock('job', 120.0);
$held->acquire(20.0);
same(array_fill(0, 3, 'unknown'), waiting($environment), 'on a quorum');
done();
--EXPECT--
5 checks passed
