<?php

declare(strict_types=1);

use RedisLock\Client;

/** An application with a running job that holds a lock. Its requests take a short lock and queue a job. */
final class Application
{
	private const LEASE = 3600.0;

	/** @var list<string> the login of the queue, as the arguments of AUTH */
	public array $login = [];
	private Client $client;
	private RedisLock $held;
	/** @var list<string> the jobs that Redis has accepted */
	private array $jobs = [];

	/** @param Closure(): RedisServer $master */
	public function __construct(private readonly string $scene, private readonly Closure $master, string $dsn)
	{
		$this->client = new Client($dsn, timeout: 10.0);
		$this->held = $this->client->lock('long job', self::LEASE, autoRelease: false);
		$this->held->acquire(30.0);
	}

	/** New workers take over, with another address or login. The job goes on under the same lock. */
	public function deploy(string $dsn): void
	{
		$this->client = new Client($dsn, timeout: 10.0);
		$token = $this->held->detach();
		$this->held = $this->client->lock('long job', self::LEASE, autoRelease: false);
		$this->held->attach($token);
	}

	/** Serves a request, on new connections, because an open one survives the loss of its password. */
	public function serve(string $when): void
	{
		$this->attempt("$when, a request failed", function (): void {
			$master = ($this->master)();
			$master->connect()->must('CLIENT', 'KILL', 'TYPE', 'normal');
			$queue = new RespConnection("unix://$master->socket");
			if ($this->login !== []) {
				$queue->must('AUTH', ...$this->login);
			}
			$job = uniqid('job-');
			$queue->must('RPUSH', 'queues:default', $job);
			$this->jobs[] = $job;
			$this->client->lock('request', 60.0)->synchronized(fn () => null, wait: 30.0);
		});
	}

	/** Names whatever was lost. */
	public function verify(string $when): void
	{
		$this->serve($when);
		$queued = ($this->master)()->connect()->must('LRANGE', 'queues:default', 0, -1);
		$lost = count(array_diff($this->jobs, $queued));
		check($lost === 0, "$this->scene: $when, $lost of " . count($this->jobs) . ' queued jobs were lost');
		$this->attempt("$when, the running job's lock could not be renewed", function () use ($when): void {
			check($this->held->renew(), "$this->scene: $when, the running job's lock was lost");
		});
	}

	private function attempt(string $failure, Closure $work): void
	{
		try {
			$work();
			$problem = null;
		} catch (RuntimeException | RedisLock\FailureException $thrown) {
			$problem = $thrown->getMessage();
		}
		check($problem === null, "$this->scene: $failure: $problem");
	}
}
