<?php
/*
 * What the tests of waiting share: workers that wait for one lock, in an order that is known, and a history of who was
 * inside when.
 *
 * The history is a file that everybody appends to: one line after the lock was acquired and one before it is given
 * back. Appending keeps the order, so the lock was never held twice exactly if "in" and "out" take turns in it.
 */
declare(strict_types=1);

require_once __DIR__ . '/../include/shared.inc';

/** For the code of workers that use this file. */
function waiting_prelude(): string
{
	return 'require ' . var_export(__FILE__, true) . '; ';
}

/** Somebody is inside. $fence 0: a foreign library, which has none. */
function enter(string $history, string $who, int $fence): void
{
	file_put_contents($history, "in $who $fence\n", FILE_APPEND);
}

function leave(string $history, string $who): void
{
	file_put_contents($history, "out $who\n", FILE_APPEND);
}

/**
 * Nobody was inside beside another, and fences grew from one to the next. Returns who was inside, in that order.
 *
 * @param list<string> $gone who went without a word, killed while inside
 * @return list<string>
 */
function check_history(string $history, array $gone = [], int $fence = 0): array
{
	$inside = null;
	$order = $overlaps = $unordered = [];
	foreach (file_exists($history) ? file($history, FILE_IGNORE_NEW_LINES) : [] as $line) {
		[$what, $who, $number] = [...explode(' ', $line), ''];
		if ($what === 'in') {
			if ($inside !== null && !in_array($inside, $gone, true)) {
				$overlaps[] = "$who while $inside";
			}
			if ((int) $number !== 0) {
				if ((int) $number <= $fence) {
					$unordered[] = "$who: $number after $fence";
				}
				$fence = (int) $number;
			}
			$inside = $who;
			$order[] = $who;
		} else {
			if ($inside !== $who) {
				$overlaps[] = "$who leaves while $inside";
			}
			$inside = null;
		}
	}
	same([], $overlaps, 'nobody was inside beside another');
	same([], $unordered, 'every fence is larger than the one before');
	return $order;
}

/** A server of the test's own, and what is known of its waiters. */
final class Queue
{
	public readonly RedisServer $server;
	public RespConnection $redis;
	public readonly string $history;

	/**
	 * @param array<string, string> $options of the server
	 * @param ?RedisServer $server one that there is already
	 */
	public function __construct(array $options = [], ?RedisServer $server = null)
	{
		$this->server = $server ?? RedisServer::start($options);
		$this->redis = $this->server->connect();
		$this->history = "{$this->server->dir}/history";
	}

	/** After a restart of the server. */
	public function reconnect(): void
	{
		$this->redis = $this->server->connect();
	}

	/** Whether the server counts a BLPOP as it begins. Since 7.2 one that blocks is counted only when it has an answer. */
	public function countsBlocked(): bool
	{
		return version_compare($this->redis->info('server')['redis_version'], '7.2', '<');
	}

	/** How many BLPOPs have begun since the statistics were reset; those that ended without an answer may be missing. */
	public function blpops(): int
	{
		return ($this->redis->calls()['blpop'] ?? 0) + ($this->countsBlocked() ? 0 : $this->blocked());
	}

	/** The connections that are blocked in a BLPOP. @return list<string> their ids */
	public function blockedIds(): array
	{
		preg_match_all('/^id=(\d+) .* cmd=blpop /m', $this->redis->must('CLIENT', 'LIST'), $found);
		return $found[1];
	}

	/** How many clients are blocked in a command, as BLPOP. */
	public function blocked(): int
	{
		return (int) $this->redis->info('clients')['blocked_clients'];
	}

	public function waitForBlocked(int $count): void
	{
		wait_until(fn () => $this->blocked() === $count, "$count waiters are blocked");
	}

	/**
	 * Starts a worker that waits for the lock "job", holds it for $hold seconds and gives it back. It says "begins",
	 * and in the end what came of it: ['fence' => ?int, 'released' => bool, 'waited' => float] or ['thrown' => string].
	 *
	 * @param string $before code that the worker runs before it acquires
	 * @param array<string, mixed> $client named arguments of RedisLock\Client
	 */
	public function waiter(string $who, float $wait = 60.0, float $ttl = 60.0, float $hold = 0.0, string $before = '', array $client = []): Worker
	{
		$code = waiting_prelude() . $before . <<<'PHP'
			['who' => $who, 'wait' => $wait, 'hold' => $hold, 'history' => $history] = $argument;
			$client = new RedisLock\Client(...$argument['client']);
			$lock = $client->lock('job', $argument['ttl']);
			tell('begins');
			$begin = hrtime(true);
			try {
				$fence = $lock->acquire($wait);
				$released = null;
				if ($fence !== null) {
					enter($history, $who, $fence);
					usleep((int) ($hold * 1e6));
					leave($history, $who);
					$released = $lock->release();
				}
				tell(['fence' => $fence, 'released' => $released, 'waited' => (hrtime(true) - $begin) / 1e9 - $hold]);
			} catch (Throwable $thrown) {
				tell(['thrown' => get_class($thrown) . ': ' . $thrown->getMessage()]);
			}
			hear();
			PHP;
		$worker = new Worker($code, [
			'who' => $who, 'wait' => $wait, 'ttl' => $ttl, 'hold' => $hold, 'history' => $this->history,
			'client' => $client + ['servers' => $this->server->dsn(), 'prefix' => prefix()],
		]);
		$said = $worker->hear();
		$said === 'begins' || throw new RuntimeException("$who said " . json_encode($said));
		return $worker;
	}

	/**
	 * Waiters that are blocked one behind the other, in the order of the names.
	 *
	 * @param list<string> $names
	 * @return array<string, Worker>
	 */
	public function line(array $names, float $wait = 60.0, float $ttl = 60.0, float $hold = 0.0, string $before = '', array $client = []): array
	{
		$line = [];
		$blocked = $this->blocked();
		foreach ($names as $name) {
			$line[$name] = $this->waiter($name, $wait, $ttl, $hold, $before, $client);
			$this->waitForBlocked(++$blocked);
		}
		return $line;
	}

	/** Each of them got the lock once, gave it back, and ended well. @param array<string, Worker> $line */
	public function checkServed(array $line): void
	{
		foreach ($line as $name => $worker) {
			$got = $worker->hear();
			check(($got['fence'] ?? 0) > 0 && $got['released'] === true, "$name got it and gave it back", got: $got);
			same(['output' => '', 'status' => 0], $worker->end(), "$name ended well");
		}
	}

	/** The value of the lock key. */
	public function holder(): ?string
	{
		return $this->redis->must('GET', lock_key('job'));
	}

	/**
	 * Runs $release, and returns the reservation that it made. From a monitor, because that lasts only half a second.
	 */
	public function reservationBy(Closure $release): ?string
	{
		$monitor = $this->server->connect();
		$monitor->must('MONITOR');
		$release();
		$this->redis->must('PING', 'it is released');
		$pattern = '/ "SET" "' . preg_quote(lock_key('job'), '/') . '" "(handoff:[^"]*)"/';
		$reservation = null;
		while (!str_contains($command = $monitor->read(), 'it is released')) {
			if (preg_match($pattern, $command, $found)) {
				$reservation ??= $found[1];
			}
		}
		$monitor->close();
		return $reservation;
	}

	/** The same, but null unless it woke the first waiter. That one must be kept from blocking again. */
	public function pickedUpAfter(Closure $release): ?string
	{
		$blocked = $this->blocked();
		$reservation = $this->reservationBy($release);
		return $this->blocked() < $blocked ? $reservation : null;
	}

	/** Commands of clients so far. What a script calls is not counted, unless it has the name of one of these. */
	public function commands(): int
	{
		return array_sum(array_intersect_key($this->redis->calls(), array_flip(['evalsha', 'eval', 'blpop', 'script|load'])));
	}

	/** @return list<string> every key there is */
	public function keys(): array
	{
		$keys = $this->redis->must('KEYS', '*');
		sort($keys);
		return $keys;
	}
}
