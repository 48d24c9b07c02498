<?php
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use RedisLock\Client;
use RedisLock\Pdo\FenceGuard;
use RuntimeException;

/** Takes one kind of worker through one scene after another. Like a supervisor, it replaces a worker that exits. */
final class Trial
{
	/** The scene's name, for the failures. */
	private string $scene = 'the start';
	private ?Process $worker = null;
	/** @var array<string, mixed> the measurements of a new worker */
	private readonly array $expected;
	/** @var array<string, mixed> a job that has finished before the fault */
	private array $earlier;
	/** @var array<string, mixed> the job that meets the fault, or the last one before it */
	private array $job;
	/** @var list<array|string> the scene's results so far */
	private array $results = [];
	/** Whether the job that meets the fault has reported success. */
	private bool $hasSucceeded;

	/** @param bool $hasQueue whether the worker's queue is in the database that has the fault */
	public function __construct(
		private readonly string $name,
		private readonly string $kind,
		private readonly bool $hasQueue,
		private readonly Deployment $redis,
		private readonly Server $server,
	) {
		$result = $this->run(self::job());
		if (is_string($result)) {
			throw new RuntimeException("$name does not work even without a fault: $result");
		}
		$this->expected = $this->measure();
	}

	/** Leaves the worker with a session that has been used. */
	public function begin(string $scene): void
	{
		$this->scene = $scene;
		$this->results = [];
		$this->earlier = self::job();
		$this->expect(['written'], $this->run($this->earlier), 'it works before the fault');
	}

	public function arrive(array $moment, ?string $sql): void
	{
		$this->job = self::job($moment + ['sql' => $sql]);
		$result = $this->run($this->job);
		$this->hasSucceeded = $result === ['written'];
		if (isset($this->job['pause'])) {
			$this->expect(['paused'], $result, 'the job reaches its pause');
		}
		if (isset($this->job['isStale'])) {
			$this->overtake($this->job);
		}
	}

	/** Lets the worker finish its job, and try another one. */
	public function meet(bool $refusesWrites): void
	{
		if (isset($this->job['pause'])) {
			$this->hasSucceeded = $this->resume() === ['written'];
		}
		// A supervisor would keep restarting a worker that has exited, which tells us nothing.
		if ($this->worker !== null) {
			$result = $this->run(self::job());
			$this->expect(false, $refusesWrites && is_array($result), 'no job succeeds during the fault');
		}
	}

	public function verify(): void
	{
		$result = $this->run(self::job());
		if ($this->worker === null) {
			$result = $this->run(self::job());
		}
		$this->expect(['written'], $result, 'the worker has exited, or runs its next job');
		if (is_string($result)) {
			// Go on with a new worker, so that the next scene is not blamed for the same fault.
			$this->worker = null;
			return;
		}
		$this->expect($this->expected, $this->measure(), 'it works as well as a new worker');
		$this->verifyOnce($this->earlier, hasSucceeded: true);
		if (isset($this->job['isStale'])) {
			$this->expect([false, 0], [$this->hasSucceeded, $this->rows($this->job)], 'the stale job has not written');
		} elseif (has_lock($this->job)) {
			$this->verifyOnce($this->job, $this->hasSucceeded);
		}
		// These come last, because a refused write can make the worker reconnect.
		$this->verifyFence('write');
		$this->verifyFence('book');
	}

	/** Repeats the job, as its queue would. */
	private function verifyOnce(array $job, bool $hasSucceeded): void
	{
		$retry = self::job(['id' => $job['id']]);
		// A job can also fail after its commit, when it tells its queue.
		$first = $hasSucceeded || $this->rows($job) > 0 ? 'skipped' : 'written';
		$seen = [$this->run($retry), $this->run($retry), $this->rows($job)];
		$this->expect([[$first], ['skipped'], 2], $seen, 'once() takes effect once');
	}

	private function verifyFence(string $task): void
	{
		$job = self::job(['task' => $task, 'pause' => 'read']);
		$this->expect(['paused'], $this->run($job), 'the job reaches its pause');
		$this->overtake($job);
		$result = $this->resume();
		// On a very slow machine, a renewal can notice the loss before the database does.
		$isRefused = is_string($result) && preg_match('/StaleFenceException|LostException/', $result) === 1;
		$this->expect([true, 0], [$isRefused, $this->rows($job)], "a stale job cannot $task");
	}

	/** It does not count descriptors, because a job that is slow enough to be renewed opens another connection. */
	private function measure(): array
	{
		$before = $this->server->statements();
		return [
			'results' => [$this->run(self::job()), $this->run(self::job(['task' => 'write']))],
			'statements' => $this->server->statements() - $before,
		];
	}

	/** A newer holder takes the job's lock, and records its fencing token. */
	private function overtake(array $job): void
	{
		$client = new Client($this->redis->dsn(), Deployment::PREFIX, connectTimeout: 30.0, timeout: 30.0);
		$this->expect(true, (bool) $client->forceRelease($job['name']), 'the job has held its lock');
		$guard = new FenceGuard($this->server->connect());
		$client->lock($job['name'], 600.0)->synchronized(fn (int $fence) => $guard->claim($job['name'], $fence));
	}

	private function rows(array $job): int
	{
		return $this->server->query("SELECT COUNT(*) FROM done WHERE name = '$job[id]'")[0];
	}

	/** Each job gets a new lock, so that it never waits for one that a worker has left behind. */
	private static function job(array $order = []): array
	{
		$name = bin2hex(random_bytes(8));
		return $order + ['task' => 'book', 'id' => $name, 'name' => $name, 'wait' => 0.0];
	}

	private function run(array $job): array|string
	{
		$database = $this->server->address() + ['hasQueue' => $this->hasQueue];
		$this->worker ??= new Process($this->kind, $this->redis, $database);
		$this->worker->tell($job);
		return $this->finish();
	}

	private function resume(): array|string
	{
		$this->worker?->tell([]);
		return $this->worker === null ? 'the worker has exited' : $this->finish();
	}

	private function finish(): array|string
	{
		try {
			return $this->results[] = $this->worker->finish();
		} catch (Exited $exit) {
			$this->worker = null;
			// Laravel itself ends queue:work with the status 0 when it has lost its database.
			$hasFailed = $exit->getCode() !== 0 || str_contains($exit->getMessage(), 'stopped: LostConnection');
			$this->results[] = $exit->getMessage();
			$this->expect(true, $hasFailed, 'it only exits with a failure');
			return $exit->getMessage();
		} catch (RuntimeException $hang) {
			throw new RuntimeException("$this->name, $this->scene: {$hang->getMessage()}");
		}
	}

	private function expect(mixed $expected, mixed $seen, string $what): void
	{
		$details = ['expected' => $expected, 'seen' => $seen, 'results' => $this->results];
		check($expected === $seen, "$this->name, $this->scene: $what", ...$details);
	}
}
