<?php

declare(strict_types=1);

// What the applications of bench/contention share. With the arguments QUEUE FORM SCENARIO, each plays one scenario and
// prints its result. With QUEUE FORM work, it is a worker.

namespace RedisLock\Bench\Contention;

use Closure;
use Redis;
use RuntimeException;

// How many jobs, and the seconds of each.
const BURSTS = ['short' => [60, 0.1], 'long' => [20, 1.0]];

function form(): string
{
	return $_SERVER['argv'][2];
}

function redis(): Redis
{
	static $redis = null;
	if ($redis === null) {
		$redis = new Redis();
		$redis->connect('127.0.0.1', (int) getenv('TEST_REDIS_PORT'));
	}
	return $redis;
}

/** @return array<mixed> host, user and dbname */
function database(): array
{
	parse_str(strtr(substr((string) getenv('REDISLOCK_PGSQL_DSN'), strlen('pgsql:')), ';', '&'), $dsn);
	return $dsn;
}

function record(string $kind, float $sent, int $try): void
{
	redis()->rPush($kind, json_encode(['end' => microtime(true), 'wait' => microtime(true) - $sent, 'try' => $try]));
}

/** @return list<int|float> that field of each finished job */
function recorded(string $kind, string $field): array
{
	return array_column(array_map(json_decode(...), (array) redis()->lRange($kind, 0, -1)), $field);
}

/** @param Closure(): bool $condition */
function await(Closure $condition): void
{
	for ($end = time() + 150; !$condition(); usleep(50_000)) {
		if (time() > $end) {
			throw new RuntimeException('The jobs do not get done');
		}
	}
}

/** A worker calls it when it has booted. */
function await_start(): void
{
	redis()->incr('ready');
	redis()->blPop(['start'], 50);
}

/** @return float when they began to take jobs */
function start_workers(int $count): float
{
	$command = [...explode("\n", trim((string) getenv('BENCH_PHP'))), ...array_slice($_SERVER['argv'], 0, 3), 'work'];
	for ($started = 0; $started < $count; $started++) {
		$worker = proc_open(array_values($command), [], $pipes) ?: throw new RuntimeException('No worker starts');
		register_shutdown_function(static function () use ($worker): void {
			proc_terminate($worker, SIGKILL);
			proc_close($worker);
		});
	}
	await(static fn (): bool => (int) redis()->get('ready') === $count);
	$start = microtime(true);
	redis()->rPush('start', ...range(1, $count));
	return $start;
}

/** @return array{seconds: float, left: int, retried: int, deliveries: int} */
function result(int $count, float $start): array
{
	$ends = recorded('contended', 'end');
	return [
		'seconds' => (count($ends) < $count ? microtime(true) : max([0, ...$ends])) - $start,
		'left' => $count - count($ends),
		'retried' => count(array_diff(recorded('contended', 'try'), [1])),
		'deliveries' => (int) redis()->get('deliveries') - count(recorded('unrelated', 'end')),
	];
}

/**
 * Jobs for one lock, with an unrelated job behind them and a further one each second.
 *
 * @param Closure(string, float): mixed $send queues a job of that kind, which takes so many seconds
 * @return array<string, int|float> as result(), and the longest wait of an unrelated job
 */
function play_burst(string $scenario, Closure $send): array
{
	[$count, $seconds] = BURSTS[$scenario];
	$start = start_workers(3);
	for ($sent = 0; $sent < $count; $sent++) {
		$send('contended', $seconds);
	}
	// Jobs that return with a growing delay would need minutes.
	$end = form() === 'return' ? $start + 1.5 * $count * $seconds : INF;
	$unrelated = 0;
	await(static function () use (&$unrelated, $send, $start, $end, $count): bool {
		if (microtime(true) >= $start + $unrelated) {
			$send('unrelated', 0.0);
			$unrelated++;
		}
		return redis()->lLen('contended') >= $count || microtime(true) >= $end;
	});
	$result = result($count, $start);
	await(static fn (): bool => redis()->lLen('unrelated') >= $unrelated);
	return $result + ['unrelated' => max([0, ...recorded('unrelated', 'wait')])];
}
