<?php
/* What is done to the workers, to Redis and to the database, in an order that the seed decides. */
declare(strict_types=1);

require_once __DIR__ . '/bank.php';
require_once __DIR__ . '/../../php/include/fault_proxy.inc';
require_once __DIR__ . '/../../php/faults/clock.inc';

final class Nemesis
{
	private const WORKERS = ['worker stopped', 'worker killed'];
	private const SERVERS = [
		'Redis restarted empty', 'Redis restarted with an old file', 'Redis flushed', "Redis' clock set", 'connections cut',
		'database connections cut',
	];

	/** @var array<string, int> fault => how often it has happened */
	public array $done;
	/** @var list<string> every fault comes once before one comes twice */
	private array $deck = [];
	/** @var array<int, int> worker => when it goes on */
	private array $stopped = [];
	private float $offset = 0.0;
	private float $latest = 0.0;
	private float $floor = 0.0;

	/** @param array<int, Worker> $workers @param Closure(int): void $replace makes a new worker in the place of one that is dead */
	public function __construct(
		private readonly Random\Randomizer $dice,
		private array &$workers,
		private readonly Closure $replace,
		private readonly ServerWithClock $redis,
		private readonly FaultProxy $proxy,
		private readonly PDO $db,
		bool $all,
	) {
		$faults = [...self::WORKERS, ...$all ? self::SERVERS : []];
		if ($db->getAttribute(PDO::ATTR_DRIVER_NAME) === 'sqlite') {
			$faults = array_diff($faults, ['database connections cut']);
		}
		$this->done = array_fill_keys($faults, 0);
	}

	/** Seconds between $from and $to. */
	private function between(float $from, float $to): float
	{
		return $from + ($to - $from) * $this->dice->getInt(0, 1000) / 1000;
	}

	public function strike(): void
	{
		$this->goOn(hrtime(true));
		$this->deck = $this->deck ?: $this->dice->shuffleArray(array_keys($this->done));
		$fault = array_pop($this->deck);
		// Somebody has to be left to take the place of those who are stopped.
		$running = array_keys(array_diff_key($this->workers, $this->stopped));
		$victim = $running[$this->dice->getInt(0, count($running) - 1)];
		switch ($fault) {
			case 'worker stopped':
				if (count($running) < 4) {
					return;
				}
				$this->workers[$victim]->signal('STOP');
				$this->stopped[$victim] = hrtime(true) + (int) (1e9 * $this->between(1.2 * LEASE, 4 * LEASE));
				break;
			case 'worker killed':
				$this->workers[$victim]->signal('KILL');
				($this->replace)($victim);
				break;
			case 'Redis restarted empty':
				$this->forget(function (): void {
					$this->redis->server->kill();
					@unlink("{$this->redis->server->dir}/dump.rdb");
					$this->redis->server->boot();
				});
				break;
			case 'Redis restarted with an old file':
				// As a replica that lags: what comes after this moment is lost.
				$this->redis->server->connect()->must('SAVE');
				usleep((int) (1e6 * $this->between(0.1, 0.6)));
				$this->forget($this->redis->server->restart(...));
				break;
			case 'Redis flushed':
				$this->forget(fn () => $this->redis->server->connect()->must('FLUSHALL'));
				break;
			case "Redis' clock set":
				$this->setClock($this->between(-3.0, 3.0));
				break;
			case 'connections cut':
				$this->proxy->hangUp();
				break;
			case 'database connections cut':
				[$list, $end] = $this->db->getAttribute(PDO::ATTR_DRIVER_NAME) === 'pgsql'
					? ["SELECT pid FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()", 'SELECT pg_terminate_backend(%d)']
					: ['SELECT id FROM information_schema.PROCESSLIST WHERE id <> CONNECTION_ID() AND user = SUBSTRING_INDEX(USER(), "@", 1)', 'KILL %d'];
				$others = $this->db->query($list)->fetchAll(PDO::FETCH_COLUMN);
				$cut = false;
				foreach (array_slice($this->dice->shuffleArray($others), 0, 2) as $other) {
					try {
						$result = $this->db->query(sprintf($end, $other));
						$cut = $result->columnCount() === 0 || $result->fetchColumn() || $cut;
					} catch (PDOException) {
						// It has ended by itself.
					}
				}
				if (!$cut) {
					return;
				}
				break;
		}
		$this->done[$fault]++;
	}

	/** Workers whose time is over, or all, go on. */
	public function goOn(int $until = PHP_INT_MAX): void
	{
		foreach (array_keys(array_filter($this->stopped, static fn (int $end) => $end <= $until)) as $worker) {
			$this->workers[$worker]->signal('CONT');
			unset($this->stopped[$worker]);
		}
	}

	/** By so many seconds, but never back behind the last time when Redis forgot something. */
	private function setClock(float $by): void
	{
		$now = microtime(true) + $this->offset;
		$this->latest = max($this->latest, $now);
		$this->offset += max($by, $this->floor - $now);
		$this->redis->set($this->offset);
	}

	/**
	 * Fences grow through a loss of memory if the clock is not behind: that is what redislock promises. So it is set past
	 * everything that it has ever shown.
	 */
	private function forget(Closure $how): void
	{
		$this->setClock(max(0.0, $this->latest - microtime(true) - $this->offset) + 0.01);
		$this->floor = microtime(true) + $this->offset;
		$how();
	}
}
