<?php

declare(strict_types=1);

namespace RedisLock\Tests\Races;

use DomainException;
use Error;
use ErrorException;
use mysqli_sql_exception;
use PDO;
use PDOException;
use RedisLock\Client;
use TypeError;

/** Runs one example in each schedule of two workers. A broken promise is a DomainException. */
final class Race
{
	private readonly string $driver;
	private int $schedules = 0;
	/** @var list<string> what has happened in this schedule */
	private array $events = [];

	public function __construct(private readonly Example $example, private readonly string $dsn)
	{
		$this->driver = strstr($dsn, ':', true);
	}

	/** @return int the number of schedules */
	public function run(): int
	{
		for ($stop = 1; $first = $this->beginAndStopAt($stop); $stop++) {
			$first->kill();
			$this->events[] = 'it is killed';
			$this->retryAndCheck($first);

			$this->interleave($stop, overtakes: false);
			if ($this->example->isFenced) {
				$this->interleave($stop, overtakes: true);
			}
		}
		$this->expect($stop > 1, 'it runs no SQL');
		if ($this->example->needsRowIn !== null) {
			$this->reset();
			(new PDO($this->dsn))->exec("DELETE FROM {$this->example->needsRowIn}");
			$this->move($worker = $this->worker(), 'a worker');
			$this->expect($worker->outcome !== 'done', 'a missing row is no error');
		}
		return $this->schedules;
	}

	/** The second worker runs to each of its stops in turn. Then the first one ends, and then the second. */
	private function interleave(int $stop, bool $overtakes): void
	{
		for ($secondStop = 1, $hasMore = true; $hasMore; $secondStop++) {
			$first = $this->beginAndStopAt($stop);
			if ($overtakes) {
				$this->endLeases();
			}
			$hasMore = $this->move($second = $this->worker(), 'the second', $first, $secondStop);
			$this->move($first, 'the first', $second);
			if ($hasMore) {
				$this->move($second, 'the second');
			}
			$this->retryAndCheck($first, $second);
		}
	}

	private function beginAndStopAt(int $stop): ?Worker
	{
		$this->reset();
		$first = $this->worker($this->example->rival);
		return $this->move($first, 'the first', stops: $stop) ? $first : null;
	}

	private function move(Worker $worker, string $name, ?Worker $rival = null, int $stops = PHP_INT_MAX): bool
	{
		$isStopped = $worker->advance($stops);
		$this->events[] = $isStopped ? "$name stops $worker->place" : "$name ends: $worker->outcome $worker->place";
		if (!$isStopped) {
			$crashes = [Error::class, TypeError::class, ErrorException::class, 'RedisLock\RedisLockError'];
			$this->expect(!in_array($worker->outcome, $crashes, true), 'it crashes');
			$this->expect(!$worker->inTransaction, 'its transaction stays open');
			$sqlFails = in_array($worker->outcome, [PDOException::class, mysqli_sql_exception::class], true);
			$this->expect(!$sqlFails || $rival?->inTransaction, 'its SQL fails, although no other transaction is open');
		}
		return $isStopped;
	}

	private function retryAndCheck(Worker ...$workers): void
	{
		$this->endLeases();
		if ($this->example->rival !== null) {
			$this->move($rival = $this->worker($this->example->rival, waitsForRows: true), "the rival's retry");
			$this->expect($rival->outcome === 'done', "the rival's retry fails");
		}
		$this->move($retry = $this->worker(waitsForRows: true), 'a retry');
		$this->expect($retry->outcome === 'done', 'the retry fails');

		$outcomes = array_column([...$workers, $retry], 'outcome');
		$done = count(array_keys($outcomes, 'done'));
		$unknown = count(array_intersect($outcomes, $this->example->unknown));
		$allowed = array_map($this->example->expected, range($done, $done + $unknown));
		$data = (new PDO($this->dsn))->query($this->example->query)->fetchAll(PDO::FETCH_COLUMN);
		$this->expect(in_array($data, $allowed), 'wrong data: ' . json_encode(compact('data', 'allowed')));
		$this->schedules++;
	}

	/** @param bool $waitsForRows a server rolls back a killed worker's transaction only a moment later */
	private function worker(?string $code = null, bool $waitsForRows = false): Worker
	{
		$code ??= $this->example->code;
		if ($this->driver === 'mysql') {
			// As the comments of the examples say.
			$code = preg_replace('/ON CONFLICT \((\w+)\) DO NOTHING/', 'ON DUPLICATE KEY UPDATE $1 = $1', $code);
		}
		return new Worker($code, $this->dsn, $waitsForRows, $this->example->usesMysqli);
	}

	private function endLeases(): void
	{
		array_map((new Client())->forceRelease(...), $this->example->locks);
		$this->events[] = 'the lease ends';
	}

	private function reset(): void
	{
		$this->endLeases();
		$this->events = [];
		if ($this->driver === 'sqlite') {
			array_map(unlink(...), glob(substr($this->dsn, strlen('sqlite:')) . '*'));
		}
		$db = new PDO($this->dsn);
		$db->exec(match ($this->driver) {
			'sqlite' => 'PRAGMA synchronous = OFF',
			'pgsql' => 'DROP SCHEMA public CASCADE; CREATE SCHEMA public',
			'mysql' => 'DROP DATABASE redislock; CREATE DATABASE redislock; USE redislock',
		});
		eval($this->example->setUp);
	}

	private function expect(bool $holds, string $problem): void
	{
		if (!$holds) {
			throw new DomainException(implode("\n    ", [$problem, ...array_map(trim(...), $this->events)]));
		}
	}
}
