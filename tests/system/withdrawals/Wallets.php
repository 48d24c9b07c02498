<?php

declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

use Closure;
use PDO;
use RedisLock\Pdo\Tests\Faults\Worker;
use RuntimeException;

require_once __DIR__ . '/Fleet.php';

/** Wallets, and workers that move cents between them. These workers run freely, and are restarted if they exit. */
final class Wallets extends Fleet
{
	public const COUNT = 4;

	public const QUEUES = ['laravel' => ['redis', 'database'], 'symfony' => ['doctrine', 'redis']];

	/** How often a worker has exited by itself, as Laravel's does if it cannot reach its cache. */
	public int $exits = 0;

	/** @var array<int, array{?int, int}> the source and the target of each transfer. A deposit has no source */
	public array $transfers = [];

	/** @var array<int, array<string, string>> what the worker at each index has been started with */
	private array $environments = [];

	/**
	 * @param array<string, string> $settings for all workers. TEST_FORM is "list", or "nested" for the means of the
	 *     last release. TEST_FAULTS shortens the TTL and the delays. TEST_TRIES limits the attempts
	 */
	public function __construct(string $framework, string $kind, string $queue, int $workers, array $settings = [])
	{
		$settings += ['TEST_FORM' => 'list', 'TEST_FAULTS' => '', 'TEST_TRIES' => '3'];
		$usesStream = $framework === 'symfony' && $queue === 'redis';
		$usesTable = $queue === 'database';
		parent::__construct($framework, $kind, 'transfers.php', $workers, $settings, [], $usesTable, $usesStream);
		$rows = implode(', ', array_map(static fn (int $id) => "($id, 0)", range(1, self::COUNT)));
		$this->database->pdo->exec('CREATE TABLE accounts (id INT PRIMARY KEY, cents INT NOT NULL)');
		$this->database->pdo->exec('CREATE TABLE audit (id VARCHAR(32) PRIMARY KEY, number INT NOT NULL)');
		$this->database->pdo->exec("INSERT INTO accounts VALUES $rows");
		$this->database->pdo->exec('CREATE TABLE failed_jobs (id SERIAL PRIMARY KEY, uuid TEXT, connection TEXT, '
			. 'queue TEXT, payload TEXT, exception TEXT, failed_at TIMESTAMP)');
		$this->database->pdo->exec('CREATE TABLE failed_messages (id SERIAL PRIMARY KEY, body TEXT, headers TEXT, '
			. 'queue_name TEXT, created_at TIMESTAMP NULL, available_at TIMESTAMP NULL, delivered_at TIMESTAMP NULL)');
	}

	/** @return array<string, string> the environment of a worker that has the last release's extension and packages */
	public static function released(string $form): array
	{
		return [
			'TEST_PHP' => getenv('TEST_RELEASED_PHP'),
			'TEST_RELEASE' => getenv('TEST_RELEASED_TREE'),
			'TEST_FORM' => $form,
		];
	}

	/** Starts a worker in the place of the one at that index, which is killed. */
	public function replace(int $index, ?array $environment = null): void
	{
		if (isset($this->workers[$index])) {
			$this->workers[$index]->signal(SIGKILL);
		}
		$this->environments[$index] = $environment ?? $this->environments[$index] ?? [];
		$this->workers[$index] = $this->startWorker(environment: $this->environments[$index]);
		$this->tell($this->workers[$index], 'free');
	}

	public function begin(): void
	{
		array_map(fn (Worker $worker) => $this->tell($worker, 'free'), $this->workers);
	}

	/**
	 * Each transfer moves as many cents as its number, so that two mistakes do not cancel each other out.
	 *
	 * @param list<array{?int, int}> $pairs the source and the target of each
	 * @param int $round chooses the breakpoints at which these transfers stop
	 * @return int the number of the last one
	 */
	public function send(array $pairs, int $round = 0, int $milliseconds = 5): int
	{
		$jobs = [];
		foreach ($pairs as [$from, $to]) {
			$number = count($this->transfers) + 1;
			$this->transfers[$number] = [$from, $to];
			$jobs[] = [$number, $from, $to, $round, $milliseconds];
		}
		$this->push($jobs);
		return count($this->transfers);
	}

	/** Reads the workers' output meanwhile, and restarts those that have exited, as a process manager does. */
	public function superviseUntil(string $what, Closure $condition): mixed
	{
		return $this->until($what, function () use ($condition): mixed {
			foreach ($this->workers as $index => $worker) {
				try {
					$this->record($worker);
				} catch (RuntimeException) {
					$this->exits++;
					$this->replace($index);
				}
			}
			return $condition();
		});
	}

	/** @return array{int, int}|null the index of a worker that is at a breakpoint, and the number of its transfer */
	public function findStopped(): ?array
	{
		foreach ($this->workers as $index => $worker) {
			try {
				if ($worker->hasSaid('stopped') && preg_match_all('/^started (\d+)$/m', $worker->output(), $found)) {
					return [$index, (int) end($found[1])];
				}
			} catch (RuntimeException) {
				// The worker has exited, and superviseUntil() restarts it.
			}
		}
		return null;
	}

	/** Kills the Redis of the locks, which comes back empty. */
	public function restartRedis(Closure $meanwhile): void
	{
		$this->locks->kill();
		$meanwhile();
		$this->locks->boot();
	}

	/** Gives the failed jobs another try, in the way that the framework has for it. */
	public function retryFailed(): void
	{
		if ($this->framework === 'laravel') {
			$this->push([[0]]);
		} else {
			$this->replace(count($this->workers), ['TEST_TRANSPORT' => 'failed']);
		}
	}

	/** How many jobs are in the framework's store of failed jobs. */
	public function failedForGood(): int
	{
		$table = $this->framework === 'laravel' ? 'failed_jobs' : 'failed_messages';
		return $this->value("SELECT COUNT(*) FROM $table");
	}

	/** @return list<string> what the workers have said that begins with this word, without it */
	public function lines(string $word): array
	{
		return array_values(preg_filter("/^$word /", '', array_keys($this->said)));
	}

	public function auditRows(?int $number = null): int
	{
		return $this->value('SELECT COUNT(*) FROM audit' . ($number === null ? '' : " WHERE number = $number"));
	}

	/** How many transfers or deposits to this wallet are not done yet. */
	public function pending(int $wallet): int
	{
		$done = $this->database->pdo->query('SELECT number, 1 FROM audit')->fetchAll(PDO::FETCH_KEY_PAIR);
		return count(array_keys(array_column(array_diff_key($this->transfers, $done), 1), $wallet, true));
	}

	/** @return array{transfers: int, repeated: int, missing: int, wrongBalances: int} */
	public function books(): array
	{
		$read = fn (string $sql): array => $this->database->pdo->query($sql)->fetchAll(PDO::FETCH_KEY_PAIR);
		$due = array_fill(1, self::COUNT, 0);
		foreach ($this->transfers as $number => [$from, $to]) {
			$due[$to] += $number;
			if ($from !== null) {
				$due[$from] -= $number;
			}
		}
		$rows = $read('SELECT number, COUNT(*) FROM audit GROUP BY number');
		return [
			'transfers' => count($this->transfers),
			'repeated' => array_sum($rows) - count($rows),
			'missing' => count(array_diff_key($this->transfers, $rows)),
			'wrongBalances' => count(array_diff_assoc($read('SELECT id, cents FROM accounts'), $due)),
		];
	}

	private function value(string $sql): int
	{
		return (int) $this->database->pdo->query($sql)->fetchColumn();
	}
}
