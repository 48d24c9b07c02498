<?php
/*
 * Processes that want one lock in different ways, and a referee who reads what they did.
 *
 * Each writes into a history: "ask" before it asks, "in" when it has got something, "out" before it gives that back. What
 * it wants is "read", "write", or "WEIGHT/LIMIT" for permits of a semaphore.
 */
declare(strict_types=1);

require_once __DIR__ . '/../include/process.inc';
require_once __DIR__ . '/../waiting/waiting.inc';

/** For the code of workers that use this file. */
function permits_prelude(): string
{
	return 'require ' . var_export(__FILE__, true) . '; ';
}

/** The lock "job" for somebody who wants this. */
function lock_for(RedisLock\Client $client, string $wants, float $ttl, float $renewFor = 0.0): RedisLock\Mutex
{
	[$weight, $limit] = explode('/', "$wants/");
	return $limit === '' ? $client->lock('job', $ttl, renewFor: $renewFor)
		: $client->semaphore('job', (int) $limit, $ttl, (int) $weight, renewFor: $renewFor);
}

function take(RedisLock\Mutex $lock, string $wants, float $wait): ?int
{
	return $wants === 'read' ? $lock->acquireRead($wait) : $lock->acquire($wait);
}

function note(string $history, string ...$words): void
{
	file_put_contents($history, implode(' ', $words) . "\n", FILE_APPEND);
}

/**
 * A worker that waits for "job". It says "begins", then its fence or null; told anything, it gives the lock back and says
 * what release() said.
 *
 * @param string $servers where; by default the server of the queue
 */
function permit_worker(Queue $queue, string $who, string $wants, float $wait = 60.0, float $ttl = 60.0, string $servers = ''): Worker
{
	$worker = new Worker(permits_prelude() . <<<'PHP'
		['who' => $who, 'wants' => $wants, 'wait' => $wait, 'ttl' => $ttl, 'history' => $history] = $argument;
		$lock = lock_for(new RedisLock\Client($argument['servers'], prefix()), $wants, $ttl);
		tell('begins');
		note($history, 'ask', $who);
		$fence = take($lock, $wants, $wait);
		$fence === null || note($history, 'in', $who, $wants, (string) $fence);
		tell($fence);
		hear();
		$fence === null || note($history, 'out', $who);
		tell($lock->release());
		hear();
		PHP, [
		'who' => $who, 'wants' => $wants, 'wait' => $wait, 'ttl' => $ttl, 'history' => $queue->history,
		'servers' => $servers === '' ? $queue->server->dsn() : $servers,
	]);
	same('begins', $worker->hear(), "$who begins");
	return $worker;
}

/**
 * They wait one behind the other.
 *
 * @param array<string, string> $wants who => what
 * @return array<string, Worker>
 */
function permit_line(Queue $queue, array $wants, float $ttl = 60.0): array
{
	$line = [];
	$blocked = $queue->blocked();
	foreach ($wants as $who => $what) {
		$line[$who] = permit_worker($queue, $who, $what, ttl: $ttl);
		$queue->waitForBlocked(++$blocked);
	}
	return $line;
}

/**
 * The referee: a writer is alone, a semaphore is never over its limit, and each fence is larger than those of all who were
 * in before its owner asked. Returns who was in, in the order of the fences: those who are in together write in any order.
 *
 * @param list<string> $gone who ended without a word; they hold nothing any more when the next one asks
 * @return list<string>
 */
function check_permits(string $history, array $gone = []): array
{
	$inside = $asked = $order = $problems = [];
	$largest = 0;
	foreach (file($history, FILE_IGNORE_NEW_LINES) as $line) {
		[$what, $who, $wants, $fence] = [...explode(' ', $line), '', ''];
		if ($what === 'ask') {
			$asked[$who] = $largest;
			continue;
		}
		if ($what === 'out') {
			unset($inside[$who]);
			continue;
		}
		$others = array_diff_key($inside, array_flip($gone));
		$inside[$who] = $wants;
		if ($others !== [] && ($wants === 'write' || in_array('write', $others, true))) {
			$problems[] = "$who ($wants) beside " . json_encode($others);
		}
		[, $limit] = explode('/', "$wants/");
		if ($limit !== '' && array_sum(array_map(intval(...), [...$others, $wants])) > (int) $limit) {
			$problems[] = "$who ($wants) is one too many beside " . json_encode($others);
		}
		if (isset($order[$fence]) || (int) $fence <= $asked[$who]) {
			$problems[] = "$who has the fence $fence after $asked[$who]";
		}
		$order[$fence] = $who;
		$largest = max($largest, (int) $fence);
	}
	same([], $problems, 'the referee has nothing to say');
	ksort($order);
	return array_values($order);
}

/**
 * Twelve processes want "job" in these ways for two seconds, while something happens.
 *
 * @param list<string> $mix what they want at random
 * @param Closure(list<Worker>): void $happens may kill the last one
 */
function riot(Queue $queue, array $mix, string $servers, Closure $happens): void
{
	$start = fn (int $i): Worker => new Worker(permits_prelude() . <<<'PHP'
		['who' => $who, 'mix' => $mix, 'servers' => $servers, 'history' => $history] = $argument;
		$client = new RedisLock\Client($servers, prefix(), timeout: 10.0);
		[$turns, $longest, $end] = [0, 0.0, hrtime(true) + 2e9];
		while (hrtime(true) < $end) {
			$wants = $mix[array_rand($mix)];
			$lock = lock_for($client, $wants, 3.0);
			$me = "$who." . ++$turns;
			note($history, 'ask', $me);
			$begun = hrtime(true);
			$fence = take($lock, $wants, random_int(0, 3) ? 30.0 : 0.0);
			if ($fence !== null) {
				$longest = max($longest, (hrtime(true) - $begun) / 1e9);
				note($history, 'in', $me, $wants, (string) $fence);
				usleep(random_int(0, 2000));
				note($history, 'out', $me);
				$held = $lock->isHeld();
				$lock->release() || !$held || exit('it was gone');
			}
		}
		tell([$turns, $longest]);
		hear();
		PHP, ['who' => "w$i", 'mix' => $mix, 'servers' => $servers, 'history' => $queue->history]);
	$workers = array_map($start, range(1, 12));
	$what = implode(', ', $mix);
	wait_until(fn () => file_exists($queue->history) && count(file($queue->history)) > 100, "$what: they are at it");
	$happens($workers);
	$last = array_pop($workers);
	$killed = !file_exists("/proc/$last->pid/exe");
	$killed || $workers[] = $last;
	foreach ($workers as $worker) {
		[$turns, $longest] = $worker->hear();
		check($turns > 0 && $longest < 10.0, "$what: everybody has its turns", turns: $turns, longest: $longest);
		same(['output' => '', 'status' => 0], $worker->end(), "$what: and ends well");
	}
	preg_match_all('/^in (w12\.\d+) /m', file_get_contents($queue->history), $found);
	check_permits($queue->history, $killed ? array_slice($found[1], -1) : []);
}
