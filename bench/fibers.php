<?php

/* Many fibers of one process under Revolt: on one lock, and waiting for many names. */

declare(strict_types=1);

use RedisLock\Async\RevoltScheduler;
use Revolt\EventLoop;

function suspend_for(float $seconds): void
{
	$suspension = EventLoop::getSuspension();
	EventLoop::delay($seconds, static fn () => $suspension->resume());
	$suspension->suspend();
}

/** @param Closure(Closure(): void): mixed $synchronized runs its argument under the lock */
function fiber_hand_overs(int $fibers, Closure $synchronized): float
{
	$end = hrtime(true) + 1e9;
	$count = 0;
	$last = null;
	for ($i = 0; $i < $fibers; $i++) {
		$work = static function () use ($i, $end, &$count, &$last): void {
			if (hrtime(true) < $end) {
				$count += (int) ($last !== $i);
				$last = $i;
				suspend_for(0.0);
			}
		};
		EventLoop::queue(static function () use ($synchronized, $work, $end): void {
			while (hrtime(true) < $end) {
				$synchronized($work);
				suspend_for(0.001);
			}
		});
	}
	EventLoop::run();
	return max(1, $count);
}

/** How often a timer of 10 ms runs in three seconds. */
function timer_ticks(): int
{
	$ticks = 0;
	$timer = EventLoop::repeat(0.01, static function () use (&$ticks): void {
		$ticks++;
	});
	suspend_for(3.0);
	EventLoop::cancel($timer);
	return $ticks;
}

/**
 * Lets a fiber wait for each name, and runs $meanwhile when all of them have made their first try.
 *
 * @return float the most seconds that a call took
 */
function wait_for_names(RedisLock\Client $client, int $names, float $wait, Closure $meanwhile): float
{
	$longest = 0.0;
	for ($i = 0; $i < $names; $i++) {
		EventLoop::queue(static function () use ($client, $i, $wait, &$longest): void {
			$began = hrtime(true);
			try {
				$lock = $client->lock("name $i");
				$lock->acquire($wait);
			} catch (RedisLock\FailureException) {
				// Expected while Redis hangs.
			}
			$longest = max($longest, (hrtime(true) - $began) / 1e9);
		});
	}
	EventLoop::queue($meanwhile);
	EventLoop::run();
	return $longest;
}

function measure_waiting_names(RedisServer $server, RespConnection $redis): void
{
	$hold = static fn (int $names): mixed => $redis->must(
		'EVAL',
		"for i = 0, ARGV[2] - 1 do redis.call('SET', ARGV[1] .. i, 'somebody') end",
		0,
		'bench:name ',
		$names,
	);
	$network = new Worker('require ' . var_export(__DIR__ . '/network.php', true) . ';', ["unix://$server->socket"]);
	[$port] = $network->hear();
	$far = new RedisLock\Client("redis://127.0.0.1:$port", 'bench:', connectTimeout: 30.0, timeout: 30.0);
	$rows = [['waiting names, 2 ms from Redis', 'ticks that a 10 ms timer keeps']];
	foreach ([600, 6000] as $names) {
		$hold($names);
		$alone = timer_ticks();
		// The first and last tries are not measured, so they go without the delay.
		$measure = static function () use ($network, $redis, $names, $alone, &$rows): void {
			$network->ask(1_000_000);
			suspend_for(1.0);
			$rows[] = [number_format($names), sprintf('%.0f %%', 100 * timer_ticks() / $alone)];
			$network->ask(0);
			$redis->must('FLUSHALL');
		};
		wait_for_names($far, $names, 600.0, $measure);
	}
	table($rows);

	$near = new RedisLock\Client($server->dsn(), 'bench:', connectTimeout: 1.0, timeout: 1.0);
	$rows = [['waiting names, Redis hangs', 'longest call, with a wait of 4 s and a timeout of 1 s']];
	foreach ([600, 6000] as $names) {
		$hold($names);
		$longest = wait_for_names($near, $names, 4.0, static fn () => $server->signal('STOP'));
		$server->signal('CONT');
		$rows[] = [number_format($names), sprintf('%.1f s', $longest)];
	}
	table($rows);
}

/** @param positive-int $rounds */
function measure_fibers(int $rounds): void
{
	require_once dirname(__DIR__) . '/integrations/async/vendor/autoload.php';
	$server = RedisServer::start(tcp: true);
	$client = new RedisLock\Client($server->tcpDsn(), connectTimeout: 30.0, timeout: 30.0);
	$redis = new RespConnection("tcp://127.0.0.1:$server->port");
	$release = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])";
	$hash = $redis->must('SCRIPT', 'LOAD', $release);
	$queueing = static fn (Closure $work): mixed => $client->lock('job', 600.0)->synchronized($work, 600.0);
	$polling = static function (Closure $work) use ($redis, $hash): void {
		$token = bin2hex(random_bytes(16));
		while ($redis->must('SET', 'polled', $token, 'NX', 'EX', 600) === null) {
			suspend_for(0.01);
		}
		$work();
		$redis->must('EVALSHA', $hash, 1, 'polled', $token);
	};

	RedisLock::setScheduler(new RevoltScheduler());
	$rows = [['hand-overs a second', 'redislock', '`SET NX` every 10 ms']];
	foreach ([100, 1000] as $fibers) {
		$ours = [];
		$theirs = [];
		for ($round = 0; $round < $rounds; $round++) {
			$ours[] = fiber_hand_overs($fibers, $queueing);
			$theirs[] = fiber_hand_overs($fibers, $polling);
		}
		$medians = array_map(number_format(...), [percentile($ours), percentile($theirs)]);
		$rows[] = [number_format($fibers) . ' fibers', ...$medians];
	}
	table($rows);
	measure_waiting_names($server, $redis);
	RedisLock::setScheduler(null);
}
