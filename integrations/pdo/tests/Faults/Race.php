<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Faults;

use Closure;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisServer;
use RuntimeException;

/**
 * Real workers race for one lock with a lease of 1 s. Meanwhile they are paused beyond the lease, and Redis fails over
 * to a replica that has missed the last writes. The workers must retry failed jobs, and must not exit.
 */
final class Race
{
	private const JOBS_PER_FAULT = 15;

	/** About every second pause hits a holder, so chance alone does not use these up. */
	private const EXTRA_ROUNDS = 60;

	private RedisServer $redis;

	private readonly int $port;

	/** @var list<Worker> */
	private array $workers = [];

	private bool $hasPausedHolder = false;

	public function __construct(private readonly CounterDatabase $database)
	{
		$this->redis = RedisServer::start(['repl-diskless-sync-delay' => '0'], tcp: true);
		$this->port = $this->redis->port;
	}

	/** @return string a folder with the files of the last release, and its redislock.so */
	public static function lastRelease(): string
	{
		$script = <<<'BASH'
			exec 2>&1
			for file in scripts/lib/{common,packages}.sh tests/system/compatibility/releases.sh; do . "$0/$file"; done
			build_release "$(list_releases | tail -n 1 | cut -d' ' -f2)"
			echo "$released"
			BASH;
		exec('bash -ec ' . escapeshellarg($script) . ' ' . escapeshellarg(dirname(__DIR__, 4)), $lines, $status);
		return $status === 0 ? end($lines) : throw new RuntimeException(implode("\n", $lines));
	}

	/** @param array $program as for Worker */
	public function addWorker(array $program): void
	{
		$settings = count($this->workers) % 2 === 0 ? $this->database->settings() : $this->database->settingsOfRival();
		$this->workers[] = new Worker($program, $settings, $this->port);
	}

	/**
	 * Queues the jobs in rounds with one fault each, so a fast machine meets as many faults as a slow one.
	 *
	 * @param Closure(int): mixed $queue queues the job with that number
	 * @param Closure(): bool $isEmpty whether the queue is
	 * @return int how many were queued: whole rounds, and more of them until a pause has hit a holder
	 */
	public function run(int $jobs, Closure $queue, Closure $isEmpty): int
	{
		$random = new Randomizer(new Mt19937(1));
		$rounds = (int) ceil($jobs / self::JOBS_PER_FAULT);
		for ($round = 0; $round < $rounds || !$this->hasPausedHolder; $round++) {
			if ($round === $rounds + self::EXTRA_ROUNDS) {
				throw new RuntimeException('no pause has hit a holder');
			}
			$first = $round * self::JOBS_PER_FAULT;
			array_map($queue, range($first, $first + self::JOBS_PER_FAULT - 1));
			$this->await(fn (): bool => $this->database->committed() > $first || $isEmpty());
			if ($round % 3 === 2) {
				$this->failOver();
			} else {
				$this->pause($random);
			}
		}
		$this->await($isEmpty);
		return $round * self::JOBS_PER_FAULT;
	}

	private function await(Closure $condition): void
	{
		for ($end = time() + 120; !$condition(); usleep(5000)) {
			$output = implode("\n", array_map(fn (Worker $one) => substr($one->output(), -2000), $this->workers));
			if (time() >= $end) {
				throw new RuntimeException("the workers make no progress: $output");
			}
		}
	}

	/** Half of the workers, so often the holder. */
	private function pause(Randomizer $random): void
	{
		$paused = array_slice($random->shuffleArray($this->workers), 0, intdiv(count($this->workers) + 1, 2));
		array_map(static fn (Worker $worker) => $worker->signal(SIGSTOP), $paused);
		usleep(600_000);
		// A holder that runs would have released or renewed its lock by now. This lease ends within the pause.
		if ($this->leaseEndsWithin(400)) {
			$this->hasPausedHolder = true;
		}
		usleep(550_000);
		array_map(static fn (Worker $worker) => $worker->signal(SIGCONT), $paused);
	}

	/** Of the lock "counter", whatever its prefix. A reservation for a waiter does not count. */
	private function leaseEndsWithin(int $milliseconds): bool
	{
		$script = <<<'LUA'
			local key = redis.call('KEYS', '[^{]*counter')[1]
			return key and not string.find(redis.call('GET', key), '^handoff:') and redis.call('PTTL', key) or 0
			LUA;
		$left = $this->redis->connect()->must('EVAL', $script, '0');
		return $left > 0 && $left <= $milliseconds;
	}

	private function failOver(): void
	{
		$options = ['repl-diskless-sync-delay' => '0', 'replicaof' => ['127.0.0.1', (string) $this->port]];
		$replica = RedisServer::start($options, tcp: true);
		$admin = $replica->connect();
		wait_until(static fn () => $admin->info('replication')['master_link_status'] === 'up', 'it has synced');
		$admin->must('REPLICAOF', 'NO', 'ONE');
		usleep(50_000);
		$this->redis->kill();
		$this->redis = $replica;
		$admin->must('CONFIG', 'SET', 'port', (string) $this->port);
	}
}
