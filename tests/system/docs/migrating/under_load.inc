<?php

/*
 * Follows docs/extension/from-set-nx.md there and back, one worker at a time, while all workers compete for one lock.
 * In each stage, every worker must get its turns, and no two may ever overlap.
 */

declare(strict_types=1);

require __DIR__ . '/../../../php/include/process.inc';

const TURNS = 5;

const OLD_LOCK = <<<'PHP'
	$withLock = function (Closure $work) use ($redis): void {
		$value = bin2hex(random_bytes(8));
		$set = fn () => $redis->must('SET', 'lock:order:17', $value, 'NX', 'PX', 60_000);
		wait_until($set, 'the old code gets the lock', every: 0.02);
		$work();
		$release = 'return redis.call("GET", KEYS[1]) == ARGV[1] and redis.call("DEL", KEYS[1])';
		$redis->must('EVAL', $release, 1, 'lock:order:17', $value);
	};
	PHP;
const MOVING_LOCK = <<<'PHP'
	function mustPoll(): bool
	{
		return $GLOBALS['redis']->must('EXISTS', 'switch') === 1;
	}
	$withLock = function (Closure $work): void {
		$lock = new RedisLock('order:17', ttl: 60.0);
		acquireDuringMove($lock, wait: 60.0) ?? throw new RuntimeException('a wait has run out');
		$work();
		$lock->release();
	};
	PHP;
const NEW_LOCK = <<<'PHP'
	$withLock = fn (Closure $work) => (new RedisLock('order:17', ttl: 60.0))->synchronized($work, wait: 60.0);
	PHP;

/** It runs until its input ends. It pauses for less than the others work, so the lock always has a waiter. */
const LOOP = <<<'PHP'
	stream_set_blocking(STDIN, false);
	while (fgets(STDIN) === false && !feof(STDIN)) {
		$withLock(function () use ($redis, $argument): void {
			if ($redis->must('INCR', 'inside') !== 1) {
				$redis->must('INCR', 'overlaps');
			}
			usleep(5_000);
			$redis->must('INCR', "turns:$argument[1]");
			$redis->must('DECR', 'inside');
		});
		usleep(random_int(1_000, 5_000));
	}
	PHP;

$server = RedisServer::start();
$redis = $server->connect();
preg_match('/^function acquireDuringMove.*?^}/ms', BLOCK, $function);
$page = file_get_contents(__DIR__ . '/../../../../docs/extension/from-set-nx.md');
preg_match('/^```ini\n(.*?)^```/ms', $page, $ini);
$settings = ['redislock.servers' => $server->dsn(), 'redislock.timeout' => '60'] + parse_ini_string($ini[1]);
$workers = [];

$everyoneGetsTurns = function (string $stage) use ($redis, &$workers): void {
	$counters = array_map(fn (int $number) => "turns:$number", array_keys($workers));
	$redis->must('DEL', ...$counters);
	wait_until(fn () => min($redis->must('MGET', ...$counters)) >= TURNS, "$stage, nobody starves", every: 0.01);
	same(null, $redis->must('GET', 'overlaps'), "$stage, no two workers overlap");
};
$stop = fn (Worker $worker) => same(['output' => '', 'status' => 0], $worker->end(), 'a worker ends');
$deploy = function (string $stage, string $code) use ($server, $settings, $stop, $everyoneGetsTurns, &$workers): void {
	foreach (range(0, 3) as $number) {
		if (isset($workers[$number])) {
			$stop($workers[$number]);
		}
		$program = '$redis = new RespConnection($argument[0]);' . $code . LOOP;
		$workers[$number] = new Worker($program, [$server->dsn(), $number], $settings);
		$everyoneGetsTurns("$stage, with worker $number");
	}
};

$deploy('at first', OLD_LOCK);
$redis->must('SET', 'switch', 1);
$deploy('on the way there', $function[0] . MOVING_LOCK);
$redis->must('DEL', 'switch');
$deploy('without the function', NEW_LOCK);
$deploy('with the function again', $function[0] . MOVING_LOCK);
$redis->must('SET', 'switch', 1);
$deploy('on the way back', OLD_LOCK);
array_map($stop, $workers);
