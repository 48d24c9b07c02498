<?php
/*
 * Processes that take, keep, wait for and give back a few locks all the time, while a test does something to the servers.
 * Half of them wait, half do not. Who had which lock when is in one history for each lock, see waiting.inc.
 */
declare(strict_types=1);

require_once __DIR__ . '/process.inc';
require_once __DIR__ . '/../waiting/waiting.inc';

final class Traffic
{
	/** Longer than a fail-over, shorter than the wait. */
	private const LEASE = 7.0;

	private const CODE = <<<'PHP'
		['who' => $who, 'wait' => $wait, 'names' => $names, 'folder' => $folder, 'client' => $client, 'ttl' => $ttl, 'confirm' => $confirm] = $argument;
		$client = new RedisLock\Client(...$client, prefix: prefix());
		$said = ['acquired' => 0, 'errors' => [], 'not ours' => 0, 'in vain' => 0, 'stalls' => 0, 'longest' => 0.0];
		ready();
		stream_set_blocking(STDIN, false);
		while (fgets(STDIN) === false && !feof(STDIN)) {
			$name = $names[array_rand($names)];
			$lock = $client->lock($name, $ttl);
			$begun = hrtime(true);
			try {
				$doing = 'acquire';
				$fence = $lock->acquire($wait);
				$said['longest'] = max($said['longest'], (hrtime(true) - $begun) / 1e9);
				if ($fence === null) {
					$said['in vain'] += (int) ($wait > 0.0);
				} else {
					$said['acquired']++;
					enter("$folder/$name", $who, $fence);
					usleep(random_int(0, 5000));
					$doing = 'renew';
					$said['not ours'] += (int) !$lock->renew();
					leave("$folder/$name", $who);
					$doing = 'release';
					$said['not ours'] += (int) !$lock->release(confirm: $confirm || random_int(0, 3) > 0);
				}
			} catch (RedisLock\RedisLockException $problem) {
				$doing === 'renew' && leave("$folder/$name", $who);
				$said['errors'][] = sprintf('%.1f s, %s, wait %g: %s: %s', (hrtime(true) - $begun) / 1e9, $doing, $wait, $problem::class, $problem->getMessage());
			}
			$said['stalls'] += intdiv(hrtime(true) - $begun, 400_000_000);
			usleep(random_int(0, 10000));
		}
		tell($said);
		PHP;

	/** @var list<Worker> */
	private array $workers;
	private readonly string $folder;
	private readonly RedisLock\Client $client;

	/**
	 * @param RedisServer $keeper the histories are in its folder
	 * @param list<string> $dsns each worker uses the next one
	 * @param list<string> $names of the locks
	 * @param array<string, mixed> $client named arguments of RedisLock\Client
	 * @param float $ttl the leases of the locks
	 * @param bool $confirm always wait for the answer to a release; a server that fails may lose the others
	 */
	public function __construct(
		RedisServer $keeper,
		array $dsns,
		private readonly array $names,
		array $client = [],
		float $ttl = 20.0,
		bool $confirm = false,
		float $wait = 10.0,
	) {
		$this->folder = "$keeper->dir/traffic-" . bin2hex(random_bytes(4));
		mkdir($this->folder);
		$workers = (int) (getenv('TEST_WORKERS') ?: 12);
		for ($i = 0; $i < $workers; $i++) {
			$this->workers[] = new Worker(waiting_prelude() . self::CODE, [
				'who' => "w$i", 'wait' => $i % 2 * $wait, 'names' => $names, 'folder' => $this->folder,
				'client' => ['servers' => $dsns[$i % count($dsns)]] + $client, 'ttl' => $ttl, 'confirm' => $confirm,
			]);
		}
		$this->client = new RedisLock\Client(...['servers' => $dsns[0], 'prefix' => prefix()] + $client);
		start_together($this->workers);
	}

	/**
	 * While there is traffic, the master fails, and another server takes its place. Callers see no error, unless they have
	 * less time than that takes.
	 *
	 * @param list<string> $dsns
	 * @param list<string> $names of the locks; the master is that of the first one
	 * @param Closure(): RedisServer $owner the master now
	 * @param Closure(RedisServer): mixed $fail returns when the other one has taken over
	 */
	public static function survives(string $way, array $dsns, array $names, Closure $owner, Closure $fail): void
	{
		$master = $owner();
		// A call without a wait may take two timeouts: usually longer than it takes to have another master.
		// A wait must outlast the failover, for which sentinels of Redis 6 need up to 20 s.
		$traffic = new self($master, $dsns, $names, ['timeout' => 3.0], self::LEASE, true, redis_is_before('7.0') ? 60.0 : 10.0);
		$fence = fn (): int => is_string($stored = $owner()->connect()->command('GET', fence_key($names[0]))) ? (int) $stored : 0;
		$before = $fence();
		wait_until(fn () => $fence() > $before, "$way: locks are taken");
		$failed = hrtime(true);
		$fail($master);
		$outage = (hrtime(true) - $failed) / 1e9;
		$before = $fence();
		wait_until(fn () => $fence() > $before, "$way: locks are taken again");
		$seen = $traffic->end(self::LEASE);
		// They begin with the time that the call took.
		same([], array_filter($seen['errors'], fn (string $error) => (float) $error > $outage + 1.0), "$way: no error");
		same([0, 0], [$seen['not ours'], $seen['in vain']], "$way: nothing was lost, nobody waited in vain");
	}

	/**
	 * Ends it, and checks that no lock was held twice, that fences grew, and that nothing stays locked.
	 *
	 * @param float $within seconds; a release can be lost with a master
	 * @return array{acquired: int, errors: list<string>, 'not ours': int, 'in vain': int, stalls: int, longest: float}
	 *         stalls: how often a worker spent 0.4 s in one round, after which a client looks for another master
	 */
	public function end(float $within = 1.0): array
	{
		array_map(fn (Worker $worker) => $worker->tell('end'), $this->workers);
		$all = array_map(fn (Worker $worker) => $worker->hear(), $this->workers);
		$held = array_map(fn (string $name) => count(check_history("$this->folder/$name")), $this->names);
		$sum = ['errors' => array_merge(...array_column($all, 'errors')), 'longest' => max(array_column($all, 'longest'))];
		foreach (['acquired', 'not ours', 'in vain', 'stalls'] as $what) {
			$sum[$what] = array_sum(array_column($all, $what));
		}
		same($sum['acquired'], array_sum($held), 'each of them is in the history');
		foreach ($this->workers as $worker) {
			['output' => $output, 'status' => $status] = $worker->end();
			$output === '' && $status === 0 || $sum['errors'][] = "ended with $status: $output";
		}
		$held = fn (): array => array_filter($this->names, fn (string $name) => $this->client->inspect($name)['held']);
		for ($until = hrtime(true) + $within * 1e9; $held() !== [] && hrtime(true) < $until;) {
			usleep(10_000);
		}
		same([], $held(), 'nothing stays locked');
		return $sum;
	}
}
