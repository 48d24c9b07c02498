<?php

/* Runs a block of the manual in another process, on a Redis server that the test may break. */

declare(strict_types=1);

require_once __DIR__ . '/../held.inc';
require_once __DIR__ . '/../../../php/include/process.inc';

final class Trial
{
	/** It pauses in the middle of the work, until the test lets it finish. */
	private const REPORT = <<<'PHP'
		function buildReport(): string
		{
			tell('working');
			hear();
			echo "report built\n";
			return '';
		}
		PHP;

	public readonly RedisServer $server;
	public readonly RedisLock\Client $client;
	public Worker $worker;

	public function __construct()
	{
		$this->server = RedisServer::start();
		$this->client = $this->server->client('redislock:', timeout: 30.0);
	}

	/** @param string $work defines what the block expects from the reader */
	public function start(string $code, string $work = self::REPORT): void
	{
		$this->worker = new Worker("$work\n$code", settings: [
			'redislock.servers' => $this->server->dsn(),
			'redislock.timeout' => '30',
			'redislock.retry_for' => '0',
		]);
	}

	/** Lets the work begin, causes the fault, and lets the work finish. */
	public function duringWork(Closure $fault): void
	{
		same('working', $this->worker->hear(), 'the work begins');
		$fault();
		$this->worker->tell('finish');
	}

	public function loseLock(): void
	{
		check($this->client->forceRelease('report'), 'the block holds its lock');
	}

	public function expect(string $output, string $what): void
	{
		same(['output' => $output, 'status' => 0], $this->worker->end(), $what);
	}
}
