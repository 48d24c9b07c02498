<?php
/*
 * What a server has really done with the locks, told by its own MONITOR: every script that ran, in order, what it
 * decided, and who holds which lock at each moment.
 *
 * What a script decided is read from the commands it called. That is compared with what it should have decided, by a
 * model of the locks that knows who holds them and until when.
 */
declare(strict_types=1);

require_once __DIR__ . '/../include/fault_proxy.inc';

/** One script that ran. */
final class Run
{
	public bool $yes = false;
	/** Who held the lock when it began. Null: nobody. */
	public ?string $holder = null;
	/** The fence that was granted. */
	public ?string $fence = null;
	/** @var list<list<string>> the commands it called */
	public array $commands = [];

	/** @param list<string> $arguments behind the keys */
	public function __construct(
		public readonly float $time,
		public readonly string $name,
		public readonly string $key,
		public readonly array $arguments,
	) {
	}
}

final class History
{
	/** Two clocks of the server are read, and an end of a lease is rounded to a millisecond. */
	private const TOLERANCE = 0.05;

	/** @var array<string, array{token: string, until: float}> lock key => who holds it */
	private array $held = [];
	/** @var array<string, string> lock key => the fence that is stored */
	private array $fences = [];
	/** @var array<string, ?string> the fences as they were before the script that is read now */
	private array $fencesBefore = [];
	/** The time of the server at the last read(). */
	private float $now = 0.0;
	/** @var list<string> where the server did not do what the model says */
	public array $problems = [];
	private readonly RespConnection $monitor;
	private readonly RespConnection $marker;
	private int $marks = 0;
	private ?Run $run = null;

	/** @param array<string, string> $scripts SHA-1 => name */
	public function __construct(RedisServer $server, private readonly string $prefix, private readonly array $scripts)
	{
		$this->monitor = $server->connect();
		$this->monitor->must('MONITOR');
		$this->marker = $server->connect();
	}

	/**
	 * What ran since the last time.
	 *
	 * @return list<Run>
	 */
	public function read(): array
	{
		$mark = 'mark-' . ++$this->marks;
		$this->marker->must('ECHO', $mark);
		$runs = [];
		for (;;) {
			$line = $this->monitor->read();
			if (str_contains($line, $mark)) {
				$this->now = (float) $line;
				$this->finish();
				return $runs;
			}
			if (!str_contains($line, $this->prefix)) {
				// Only TIME tells something without naming a key.
				if ($this->run !== null && str_contains($line, ' lua] "TIME"')) {
					$this->run->commands[] = ['TIME'];
				}
				continue;
			}
			preg_match_all('/"((?:[^"\\\\]|\\\\.)*)"/', $line, $found);
			$words = array_map('stripcslashes', $found[1]);
			if (str_contains($line, ' lua] "')) {
				$this->run !== null && $this->run->commands[] = $words;
				continue;
			}
			$this->finish();
			if ($words[0] === 'EVAL' || $words[0] === 'EVALSHA') {
				$name = $this->scripts[$words[0] === 'EVAL' ? sha1($words[1]) : $words[1]] ?? 'unknown';
				$this->run = $runs[] = new Run((float) $line, $name, $words[3], arguments_of(['words' => $words]));
			} elseif ($words[0] === 'DEL') {
				foreach (array_slice($words, 1) as $key) {
					unset($this->held[$key]);
				}
			}
		}
	}

	/** Who holds a lock, as of the last read(). */
	public function holder(string $key): ?string
	{
		return $this->remaining($key, $this->now) > 0.0 ? $this->held[$key]['token'] : null;
	}

	/** How long its lease lasts from the last read(). */
	public function lease(string $key): float
	{
		return max(0.0, $this->remaining($key, $this->now));
	}

	private function remaining(string $key, float $time): float
	{
		return isset($this->held[$key]) ? $this->held[$key]['until'] - $time : -INF;
	}

	/** The script that was read is at its end: what did it do? */
	private function finish(): void
	{
		$run = $this->run;
		$this->run = null;
		if ($run === null) {
			return;
		}
		$key = $run->key;
		$remaining = $this->remaining($key, $run->time);
		$run->holder = $remaining > 0.0 ? $this->held[$key]['token'] : null;
		foreach ($run->commands as $i => $words) {
			// A new fence begins with TIME, unless the script has already read the time for its deadline.
			$next = array_slice($run->commands[$i + 1] ?? [], 0, 2);
			$this->follow($run, $words, $next === ['TIME'] || $next === ['SET', side_key($key, 'fence')], $remaining);
		}
		if ($run->name === 'acquire' && $run->yes) {
			$run->fence = $this->fences[$key] ?? null;
		}
		if (in_array($run->name, ['renew', 'release', 'attach'], true)) {
			$right = $run->holder === $run->arguments[0];
			// A chosen token is given back only with its fence.
			if ($run->name === 'release' && ($run->arguments[1] ?? '') !== '') {
				$right = $right && ($this->fencesBefore[$key] ?? $run->arguments[1]) === $run->arguments[1];
			}
			$right === $run->yes || abs($remaining) < self::TOLERANCE || $this->problem($run, 'decided ' . json_encode($run->yes));
		}
		$this->fencesBefore[$key] = $this->fences[$key] ?? null;
	}

	/** @param list<string> $words a command of the script */
	private function follow(Run $run, array $words, bool $fenceFollows, float $remaining): void
	{
		$key = $run->key;
		if (($words[1] ?? '') !== $key) {
			if ($words[0] === 'SET' && $words[1] === side_key($key, 'fence')) {
				$this->storeFence($run, $words[2]);
			}
			return;
		}
		switch ($words[0]) {
			case 'SET':
				if (in_array('KEEPTTL', $words, true)) {
					$words[2] === ($this->held[$key]['token'] ?? null) || $this->problem($run, 'rewrote a lock with another token');
					$run->yes = $run->yes || $run->name === 'renew';
					return;
				}
				if ($words[2] === '') {
					// The write without effect on Redis 6.
					$words[3] === ($remaining > 0.0 ? 'NX' : 'XX') || abs($remaining) < self::TOLERANCE || $this->problem($run, 'emptied a lock');
					return;
				}
				$until = $run->time + (int) $words[array_search('PX', $words, true) + 1] / 1000;
				if (in_array('NX', $words, true)) {
					// A fence is made only for a lock that was free.
					if (!$fenceFollows) {
						$remaining > -self::TOLERANCE || $this->problem($run, 'was refused a free lock');
						$run->holder ??= $this->held[$key]['token'] ?? null;
						return;
					}
					$remaining < self::TOLERANCE || $this->problem($run, 'was granted a lock that is held');
				} elseif ($run->name === 'acquire' && !str_starts_with((string) $run->holder, 'handoff:') && !in_array($run->holder, array_slice($run->arguments, 5), true)) {
					$this->problem($run, 'took over a lock of somebody else');
				}
				$this->held[$key] = ['token' => $words[2], 'until' => $until];
				$run->yes = true;
				return;
			case 'DEL':
				unset($this->held[$key]);
				$run->yes = true;
				return;
			case 'PEXPIRE':
				$until = $run->time + (int) $words[2] / 1000;
				if ((int) $words[2] > 0) {
					$run->yes = true;
					if (isset($this->held[$key])) {
						$this->held[$key]['until'] = max($until, $this->held[$key]['until']);
					}
				}
				return;
			case 'PTTL':
				// attach() asks for the lease only of a lock that it takes.
				$run->yes = $run->yes || $run->name === 'attach';
		}
	}

	private function storeFence(Run $run, string $fence): void
	{
		$last = $this->fences[$run->key] ?? '0';
		// The script first writes the time, and then one more than the last if that was not smaller.
		$this->fences[$run->key] = $fence;
		if ($run->name === 'forceRelease') {
			if ((int) $fence !== (int) $last + 1) {
				$this->problem($run, "did not use up exactly one fence after $last");
			}
		} elseif ($run->name !== 'acquire' && $run->name !== 'attach') {
			$this->problem($run, 'wrote a fence');
		} elseif ((int) $fence <= (int) $last) {
			$this->problem($run, "made the fence $fence after $last");
		}
	}

	private function problem(Run $run, string $what): void
	{
		$this->problems[] = sprintf('%.6f %s(%s) of %s, held by %s: %s', $run->time, $run->name, implode(', ', $run->arguments), $run->key, $run->holder ?? 'nobody', $what);
	}
}
