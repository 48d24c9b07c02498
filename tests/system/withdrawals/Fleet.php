<?php
declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

use Closure;
use PDO;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Tests\Faults\Worker;
use RedisServer;
use RuntimeException;
use WeakMap;

// Either framework's autoloader has redislock/pdo.
require_once getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';
require_once __DIR__ . '/../../../integrations/pdo/tests/Faults/load.php';
require_once __DIR__ . '/Cutter.php';

/**
 * A database, a queue and its workers, for either framework. A worker polls the queue only when it is told to; see
 * Teller. By default, the queue is apart from the data and the locks: Laravel's in Redis, and Messenger's in
 * PostgreSQL.
 */
abstract class Fleet
{
	public readonly CounterDatabase $database;

	public readonly ?Cutter $cutter;

	/** @var list<Worker> */
	public array $workers = [];

	/** @var array<string, int> how often the workers have said each line, and each first word */
	protected array $said = [];

	/** @var WeakMap<Worker, int> how many bytes of each worker's output are in $said */
	private WeakMap $recorded;

	protected readonly RedisServer $locks;

	private readonly RedisServer|CounterDatabase $queue;

	private readonly Worker $dispatcher;

	private readonly string $breakpoints;

	/**
	 * @param string $program the workers' file in the folder of the framework
	 * @param array<string, string> $environment for all workers
	 * @param array<string, mixed> $address replaces the workers' settings for the database
	 * @param bool $sharesConnection the queue uses the connection of the data; only for Laravel
	 * @param bool $usesStream the queue is a stream in Redis; only for Symfony
	 */
	public function __construct(
		protected readonly string $framework,
		string $kind,
		private readonly string $program,
		int $workers,
		private readonly array $environment = [],
		private readonly array $address = [],
		private readonly bool $sharesConnection = false,
		private readonly bool $usesStream = false,
	) {
		$this->recorded = new WeakMap();
		$this->database = new CounterDatabase($kind);
		$this->cutter = $kind === 'sqlite' ? null : new Cutter($this->database);
		$this->locks = RedisServer::start(tcp: true);
		$this->queue = match (true) {
			$sharesConnection => $this->database,
			$framework === 'laravel' || $usesStream => RedisServer::start(tcp: true),
			default => new CounterDatabase('pgsql'),
		};
		if ($sharesConnection) {
			$this->database->pdo->exec('CREATE TABLE jobs (id SERIAL PRIMARY KEY, queue VARCHAR(255), payload TEXT, '
				. 'attempts INT, reserved_at BIGINT, available_at BIGINT, created_at BIGINT)');
		}
		mkdir($this->breakpoints = getenv('REDISLOCK_DATABASE_FOLDER') . '/' . bin2hex(random_bytes(4)));
		// Alone, because the first process fills the framework's caches.
		$this->dispatcher = $this->startWorker();
		$this->workers = array_map(fn () => $this->startWorker(), range(1, $workers));
	}

	public function startWorker(?string $socket = null, array $environment = []): Worker
	{
		$php = $environment['TEST_PHP'] ?? getenv('TEST_PHP');
		$command = [...explode("\n", trim($php)), __DIR__ . "/$this->framework/$this->program"];
		$queue = $this->queue instanceof RedisServer ? $this->queue->port : $this->queue->settings();
		$environment += $this->environment + ['TEST_SHARES_CONNECTION' => (string) (int) $this->sharesConnection];
		$environment += ['TEST_QUEUE' => json_encode($queue), 'TEST_BREAKPOINTS' => $this->breakpoints];
		// Only this timeout shows that a worker has waited for SQLite; see isBlocked().
		$options = $this->database->driver === 'sqlite' ? ['options' => [PDO::ATTR_TIMEOUT => 1]] : [];
		$settings = $this->address + $options + $this->database->settings($socket);
		$worker = new Worker([$command, getenv('TEST_WORK'), $environment], $settings, $this->locks->port);
		$this->until('a worker has started', static fn () => $worker->hasSaid('ready'));
		return $worker;
	}

	public function breakAt(string $stage, int $number = 0): void
	{
		touch("$this->breakpoints/$stage-$number");
	}

	public function tell(Worker $worker, string $answer): void
	{
		$this->record($worker);
		$worker->tell($answer);
		unset($this->recorded[$worker]);
	}

	/** Lets one worker make one attempt. */
	public function step(Worker $worker): void
	{
		$this->tell($worker, 'go');
		$this->until('an attempt has ended', static fn () => $worker->hasSaid('ready') || $worker->hasSaid('stopped'));
	}

	/** Lets all workers work meanwhile. */
	public function workUntil(string $what, Closure $condition): mixed
	{
		return $this->until($what, function () use ($condition): mixed {
			foreach ($this->workers as $worker) {
				if ($worker->hasSaid('ready')) {
					$this->tell($worker, 'go');
				}
			}
			return $condition();
		});
	}

	/** Works until the queue is empty. Whenever all workers are idle, the time of the remaining jobs has come. */
	public function drain(?array $workers = null): void
	{
		$workers ??= $this->workers;
		$this->until('the queue is empty', function () use ($workers): bool {
			$ready = array_filter($workers, static fn (Worker $worker) => $worker->hasSaid('ready'));
			$next = array_filter($ready, static fn (Worker $worker) => $worker->hasSaid('attempt'));
			if (count($ready) === count($workers)) {
				if ($this->size() === 0) {
					array_map($this->record(...), $workers);
					return true;
				}
				$this->redeliver();
				$next = $workers;
			}
			array_map(fn (Worker $worker) => $this->tell($worker, 'go'), $next);
			return false;
		});
	}

	/** Lets the workers run as they would in production, and returns the seconds until the queue is empty. It ends them. */
	public function runFreely(): float
	{
		$start = hrtime(true);
		array_map(fn (Worker $worker) => $this->tell($worker, 'free'), $this->workers);
		// Reading their output keeps the pipes from filling up.
		$read = fn () => array_map(static fn (Worker $worker) => $worker->output(), $this->workers);
		$this->until('the queue is empty', fn () => $read() && $this->size() === 0);
		$seconds = (hrtime(true) - $start) / 1e9;
		array_map($this->record(...), $this->workers);
		$this->workers = [];
		return $seconds;
	}

	/** Kills a worker, and starts another in its place. */
	public function kill(Worker $worker): void
	{
		$this->record($worker);
		$worker->signal(SIGKILL);
		$index = array_search($worker, $this->workers, true);
		array_splice($this->workers, $index, 1);
		$this->workers[] = $this->startWorker();
	}

	public function loseLocks(): void
	{
		$this->locks->connect()->must('FLUSHALL');
	}

	/** Ends the reservation or the delay of the jobs that contain this id, or of all, as the passing of time would. */
	public function redeliver(string $id = ''): void
	{
		if ($this->sharesConnection) {
			$due = 'reserved_at = NULL, available_at = 0';
			$this->database->pdo->exec("UPDATE jobs SET $due WHERE payload LIKE '%$id%'");
			return;
		}
		if ($this->queue instanceof CounterDatabase) {
			$due = "delivered_at = NULL, available_at = '2000-01-01'";
			$this->queue->pdo->exec("UPDATE messenger_messages SET $due WHERE body LIKE '%$id%'");
			return;
		}
		if ($this->usesStream) {
			$this->queue->connect()->must('EVAL', <<<'LUA'
				for _, entry in ipairs(redis.call('XRANGE', KEYS[1], '-', '+')) do
					if string.find(entry[2][2], ARGV[1], 1, true) then
						redis.call('XCLAIM', KEYS[1], 'symfony', 'nobody', 0, entry[1], 'IDLE', 86400000)
					end
				end
				LUA, 1, 'messages', $id);
			return;
		}
		$this->queue->connect()->must('EVAL', <<<'LUA'
			for _, key in ipairs(KEYS) do
				for _, job in ipairs(redis.call('ZRANGE', key, 0, -1)) do
					if string.find(job, ARGV[1], 1, true) then redis.call('ZADD', key, 0, job) end
				end
			end
			LUA, 2, 'queues:default:reserved', 'queues:default:delayed', $id);
	}

	/** Not 0 while a job is waiting, delayed or reserved. */
	public function size(): int
	{
		if ($this->usesStream) {
			$count = "return redis.call('XLEN', KEYS[1]) + redis.call('ZCARD', KEYS[2])";
			return $this->queue->connect()->must('EVAL', $count, 2, 'messages', 'messages__queue');
		}
		$keys = ['queues:default', 'queues:default:reserved', 'queues:default:delayed'];
		$table = $this->sharesConnection ? 'jobs' : 'messenger_messages';
		return $this->queue instanceof CounterDatabase
			? $this->queue->pdo->query("SELECT COUNT(*) FROM $table")->fetchColumn()
			: $this->queue->connect()->must('EXISTS', ...$keys);
	}

	/** @return Closure(): bool whether a worker waits for a transaction; on SQLite, whether one has since this call */
	public function watchForBlocking(): Closure
	{
		$before = $this->said('busy');
		return fn (): bool => $this->database->isBlocked() || $this->said('busy') > $before;
	}

	/**
	 * Counts a line or a first word, up to each worker's last answer or drain().
	 * "busy" and "refused" are kinds of "failed".
	 */
	public function said(string $words): int
	{
		return $this->said[$words] ?? 0;
	}

	/** The limit only keeps a test from hanging. */
	public function until(string $what, Closure $condition): mixed
	{
		for ($start = hrtime(true); !($result = $condition());) {
			$seconds = (hrtime(true) - $start) / 1e9;
			if ($seconds > ((int) getenv('TEST_PATIENCE') ?: 600)) {
				$failures = array_slice(preg_grep('/^failed /', array_keys($this->said)), -8);
				throw new RuntimeException("waited in vain until $what:\n" . implode("\n", $failures));
			}
			// A long wait polls less often, to leave the processors to the workers.
			$microseconds = (int) min(25_000, 3000 + $seconds * 100_000);
			if ($this->cutter === null) {
				usleep($microseconds);
			} else {
				$this->cutter->pump($microseconds);
			}
		}
		return $result;
	}

	/** @param list<list<mixed>> $jobs for each, the arguments of the workers' function that dispatches it */
	protected function push(array $jobs): void
	{
		$this->dispatcher->tell(json_encode($jobs));
		$this->until('the jobs are queued', fn () => $this->dispatcher->hasSaid('ready'));
	}

	protected function record(Worker $worker): void
	{
		// A worker that runs freely may be in the middle of a line.
		$output = $worker->output();
		$output = substr($output, 0, (int) strrpos($output, "\n"));
		$new = substr($output, $this->recorded[$worker] ?? 0);
		$this->recorded[$worker] = strlen($output);
		foreach (array_filter(array_map(trim(...), explode("\n", $new))) as $line) {
			$kind = match (true) {
				str_contains($line, 'database is locked') => 'busy',
				preg_match('/StaleFence|is stale for|LostException/', $line) === 1 => 'refused',
				default => $line,
			};
			foreach (array_unique([$line, strtok($line, ' '), $kind]) as $words) {
				$this->said[$words] = $this->said($words) + 1;
			}
		}
	}
}
