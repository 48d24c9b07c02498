<?php

/* Many fibers of one process on one lock, under Revolt. */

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
	$rows = [['hand-overs a second', 'redislock', '`SET NX` every 10 ms', 'ratio']];
	foreach ([100, 1000] as $fibers) {
		$ours = $theirs = [];
		for ($round = 0; $round < $rounds; $round++) {
			$ours[] = fiber_hand_overs($fibers, $queueing);
			$theirs[] = fiber_hand_overs($fibers, $polling);
		}
		$medians = array_map(number_format(...), [percentile($ours), percentile($theirs)]);
		$rows[] = [number_format($fibers) . ' fibers', ...$medians, ratio($ours, $theirs)];
	}
	RedisLock::setScheduler(null);
	table($rows);
}
