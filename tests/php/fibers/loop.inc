<?php

/* The tests that include this run on the loop in TEST_LOOP, see integrations/async/test. */

declare(strict_types=1);

require_once __DIR__ . '/../include/process.inc';
require_once getenv('TEST_LOOP') ?: __DIR__ . '/plain_loop.inc';

/** Seconds that never run out: a lease, and a wait or a timeout. */
const LEASE = 900.0;
const WAIT = 200.0;

final class Task
{
	public bool $ended = false;
	public readonly Closure $cancel;
	private mixed $result = null;

	/** Returns when $work has suspended or ended. */
	public function __construct(Closure $work)
	{
		$started = false;
		$this->cancel = TestLoop::spawn(function () use ($work, &$started) {
			$started = true;
			try {
				$this->result = $work();
			} catch (Throwable $problem) {
				$this->result = $problem;
			}
			$this->ended = true;
		});
		while (!$started) {
			TestLoop::pause(0.0);
		}
	}

	public function join(): mixed
	{
		turn_until(fn () => $this->ended);
		return $this->result instanceof Throwable ? throw $this->result : $this->result;
	}
}

function join_all(array $tasks): array
{
	return array_map(fn (Task $task) => $task->join(), $tasks);
}

function turn_until(Closure $condition): void
{
	for ($end = time() + 2 * WAIT; !$condition(); TestLoop::pause(0.002)) {
		if (time() >= $end) {
			throw new LogicException('the condition never held');
		}
	}
}

function on_loop(Closure $main): void
{
	RedisLock::setScheduler(TestLoop::scheduler());
	TestLoop::run($main);
}

function patient_client(string|array $dsn): RedisLock\Client
{
	return new RedisLock\Client($dsn, prefix(), connectTimeout: WAIT, timeout: WAIT);
}

function hold(object $lock): object
{
	return $lock->acquire(WAIT) !== null ? $lock : throw new LogicException('the lock is not free');
}

/** A fiber that waits for the lock and returns "served". */
function waiter(object $lock, string $method = 'synchronized'): Task
{
	return new Task(fn () => $lock->$method(fn () => 'served', WAIT));
}

function blocked_clients(RespConnection $redis): int
{
	return (int) $redis->info('clients')['blocked_clients'];
}
