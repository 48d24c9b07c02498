<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Faults;

use Closure;
use RedisServer;
use RuntimeException;

/**
 * Takes a job's lock away at each of its database packets in turn, and lets a successor run meanwhile.
 *
 * A worker runs one job for each line of input, which names the form of the job. Between its read and its write, the
 * job prints "read" and waits for another line. At the end the worker prints "failed: REASON" if so, and "done".
 * A job that finds the lock held is dropped.
 */
final class Sweep
{
	private readonly RedisServer $redis;

	private readonly ?Relay $relay;

	private readonly Worker $holder;

	private readonly Worker $successor;

	/** @param array $program as for Worker */
	public function __construct(private readonly CounterDatabase $database, array $program)
	{
		$this->redis = RedisServer::start(tcp: true);
		$this->relay = $database->driver === 'sqlite' ? null : new Relay($database->socket());
		$this->holder = new Worker($program, $database->settings($this->relay?->socket), $this->redis->port);
		$this->successor = new Worker($program, $database->settingsOfRival(), $this->redis->port);
	}

	/** @return array{lost: int, trials: int, refused: int} SQLite has no packets, so only the pause after the read */
	public function run(string $job): array
	{
		$this->roundTrips($job);
		[$lostBefore, $trials, $refused] = [$this->database->lost(), 0, 0];
		for ($packets = null, $goesOn = true; $goesOn; $packets = ($packets ?? -1) + 1) {
			foreach ([false, true] as $successorWritesLast) {
				$goesOn = $this->trial($job, $packets, $successorWritesLast) && $this->relay !== null;
				$trials++;
				$refused += (int) str_contains($this->holder->output(), ' is stale for ');
			}
		}
		$this->roundTrips($job);
		return ['lost' => $this->database->lost() - $lostBefore, 'trials' => $trials, 'refused' => $refused];
	}

	/** Runs an undisturbed job, which must succeed, and counts its round trips to the database. */
	public function roundTrips(string $job): int
	{
		[$trips, $committed] = [$this->relay?->roundTrips, $this->database->committed()];
		$this->holder->tell($job);
		$this->until(fn () => $this->finishes($this->holder));
		if (str_contains($this->holder->output(), 'failed') || $this->database->committed() === $committed) {
			throw new RuntimeException("an undisturbed job has not written: {$this->holder->output()}");
		}
		return $this->relay?->roundTrips - $trips;
	}

	/** Pauses the holder after its read. The successor must finish meanwhile. */
	public function overtakeBeforeTheWrite(string $job, bool $holderLosesLock = true): string
	{
		$this->holder->tell($job);
		$this->until(fn () => $this->holder->hasSaid('read'));
		if ($holderLosesLock) {
			$this->redis->connect()->must('FLUSHALL');
		}
		$this->successor->tell($job);
		$this->until(fn () => $this->finishes($this->successor));
		$this->until(fn () => $this->finishes($this->holder));
		return $this->successor->output() . $this->holder->output();
	}

	/**
	 * @param int|null $packets how many of the holder's packets pass; null: it pauses after its read
	 * @return bool false: the job has no more packets than that
	 */
	private function trial(string $job, ?int $packets, bool $successorWritesLast): bool
	{
		[$holder, $successor] = [$this->holder, $this->successor];
		if ($packets !== null) {
			$this->relay->holdAfter($packets);
		}
		$holder->tell($job);
		$this->until(fn () => $packets === null
			? $holder->hasSaid('read')
			: $this->relay->isHolding() || $this->finishes($holder));
		$wasStopped = !$holder->hasSaid('done');
		// A held packet that needs no answer does not stop the holder, which may then take the lock after the FLUSHALL.
		do {
			$this->redis->connect()->must('FLUSHALL');
			$successor->tell($job);
			$this->until(fn () => $successor->hasSaid('read') || $successor->hasSaid('done')
				|| $this->database->isBlocked());
		} while ($successor->output() === "done\n");
		if (!$successorWritesLast) {
			$this->until(fn () => $this->finishes($successor) || $this->database->isBlocked());
		}
		$this->relay?->deliver();
		$this->until(fn () => $this->finishes($holder) || $this->database->isBlocked());
		$this->until(fn () => $this->finishes($holder) & $this->finishes($successor));
		if (str_contains($successor->output(), 'failed')) {
			throw new RuntimeException("the successor has failed after $packets packets: {$successor->output()}");
		}
		return $wasStopped;
	}

	/** Lets a job that has read go on, and says whether it has ended. */
	private function finishes(Worker $worker): bool
	{
		if ($worker->hasSaid('read')) {
			if ($worker === $this->successor) {
				// Galera refuses its write until its node has applied the holder's. This read waits for that.
				$this->database->secondNode?->query("SELECT * FROM {$this->database->name}.counters");
			}
			$worker->tell('write');
		}
		return $worker->hasSaid('done');
	}

	private function until(Closure $condition): void
	{
		for ($end = time() + 60; !$condition(); $this->relay === null ? usleep(2000) : $this->relay->pump()) {
			if (time() >= $end) {
				throw new RuntimeException(
					"stuck; the holder: {$this->holder->output()}; the successor: {$this->successor->output()}",
				);
			}
		}
	}
}
