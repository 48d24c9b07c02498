<?php

declare(strict_types=1);

namespace RedisLock\Parity;

use RedisLock\Client;
use RedisServer;
use RespConnection;
use WallClock;
use Worker;

/** Runs programs. It has a Redis server, a worker for each implementation, and the clocks of both. */
final class Stage
{
	/** The variables in which integrations/polyfill/test passes the options for PHP. */
	private const IMPLEMENTATIONS = [
		'extension' => 'TEST_EXTENSION',
		'phpredis' => 'TEST_PHPREDIS',
		'Predis' => 'TEST_PREDIS',
		'FakeClient' => 'TEST_PREDIS',
	];

	private readonly WallClock $redisClock;
	private readonly WallClock $workerClock;
	private float $redisShift = 0.0;
	private float $workerShift = 0.0;
	private readonly RedisServer $server;
	private readonly RespConnection $redis;
	private readonly Client $inspector;
	/** @var array<string, array{Worker, Relay}> */
	private array $workers = [];

	public function __construct()
	{
		$this->redisClock = new WallClock();
		$this->workerClock = new WallClock(allClocks: true);
		$this->server = $this->redisClock->server(tcp: false);
		$this->redis = $this->server->connect();
		$this->inspector = $this->server->client('', timeout: 120.0);
		$code = '[$folder, $dsn] = $argument; require "$folder/../../vendor/autoload.php"; '
			. 'require "$folder/Step.php"; require "$folder/Actors.php"; (new RedisLock\Parity\Actors($dsn))->serve();';
		putenv("TEST_REDIS_SOCKET={$this->server->socket}");
		foreach (self::IMPLEMENTATIONS as $name => $options) {
			$relay = new Relay("{$this->server->dir}/$name.sock", $this->redis, fn () => $this->passInRedis(21));
			putenv('TEST_PHP_EXTRA_ARGS=' . getenv($options));
			$argument = [__DIR__, $name === 'FakeClient' ? null : $relay->dsn];
			$this->workers[$name] = [$this->workerClock->inPhp(fn () => new Worker($code, $argument)), $relay];
		}
	}

	/** @return array<string, list<Outcome>> by implementation */
	public function run(Program $program): array
	{
		$runs = [];
		foreach ($this->workers as $name => [$worker, $relay]) {
			if ($name !== 'FakeClient' || $program->suitsFake()) {
				$runs[$name] = $this->runOn($worker, $relay, $program);
			}
		}
		return $runs;
	}

	/** @return list<Outcome> */
	private function runOn(Worker $worker, Relay $relay, Program $program): array
	{
		// After this time the worker has no connection left, and does not remember that Redis has failed.
		$this->workerClock->set($this->workerShift += Step::UNIT);
		$this->passInRedis(-$this->redisShift / Step::UNIT);
		// FLUSHALL would take longer than the program.
		$this->redis->must('DEL', 'x', ...$this->redis->must('KEYS', '*'));
		$worker->ask(['program', 'begins', [$program->objects, $program->names()]]);

		$outcomes = [];
		$tokens = [Step::SHARED_TOKEN => Step::SHARED_TOKEN];
		foreach ($program->stepsToTheEnd() as $step) {
			if ($step->who === 'time') {
				$this->passInRedis($step->arguments['units']);
			}
			if ($step->call === 'passes') {
				$this->workerClock->set($this->workerShift += $step->arguments['units'] * Step::UNIT);
			}
			$worker->tell([$step->who, $step->call, $step->arguments]);
			$relay->serve($worker, $step->fault);
			$report = $worker->hear();
			$report['locks'] ??= Actors::inspect($this->inspector, $program->names());
			$outcomes[] = new Outcome($step, $report, $relay->fates, $tokens);
		}
		return $outcomes;
	}

	private function passInRedis(float $units): void
	{
		$this->redisClock->set($this->redisShift += $units * Step::UNIT);
		// Valkey 9 notices a moment later.
		wait_until(
			fn () => abs($this->redis->must('TIME')[0] - time() - $this->redisShift) < Step::UNIT / 2,
			'Redis has the time',
		);
	}
}
