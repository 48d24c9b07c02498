<?php
/* What the processes of a scene do. They only report; referee.inc and scene.inc judge. */
declare(strict_types=1);

use RedisLock\Client;
use RedisLock\FailureException;
use RedisLock\LostException;

const PERMITS = 2;

/** Seconds, on a clock that all processes share. */
function moment(): float
{
	return hrtime(true) / 1e9;
}

/** A busy machine can keep a healthy server from answering within the default timeouts. */
function patient_client(string $dsn): Client
{
	return new Client($dsn, prefix(), connectTimeout: 3.0, timeout: 3.0);
}

/** Sleeps. False: the scene has said something. */
function idle(float $seconds): bool
{
	[$read, $none] = [[STDIN], null];
	return stream_select($read, $none, $none, 0, (int) ($seconds * 1e6)) === 0;
}

/** One acquisition of any kind of lock. */
final class Hold
{
	public readonly object $lock;
	/** For the referee. The holder relied on the lock between `from` and `until`. */
	public array $record;

	/** @param string $cell such as "semaphore/renewFor" */
	public function __construct(Client $client, public readonly string $cell, private array $names, float $ttl)
	{
		$options = str_ends_with($cell, '/renewFor') ? ['renewFor' => 3600.0] : [];
		$this->lock = match (dirname($cell)) {
			'lock', 'shared' => $client->lock($names[0], $ttl, ...$options),
			'semaphore' => $client->semaphore($names[0], PERMITS, $ttl, ...$options),
			'set' => $client->locks($names, $ttl, ...$options),
		};
	}

	public function acquire(float $wait, bool $writer = false): bool
	{
		$reader = dirname($this->cell) === 'shared' && !$writer;
		$asked = moment();
		$fences = $reader ? $this->lock->acquireRead($wait) : $this->lock->acquire($wait);
		$this->record = [
			'cell' => $this->cell,
			'fences' => is_array($fences) ? $fences : [$this->names[0] => $fences],
			'limit' => $reader ? PHP_INT_MAX : (dirname($this->cell) === 'semaphore' ? PERMITS : 1),
			'asked' => $asked,
			'from' => moment(),
			'until' => 0.0,
		];
		$this->isHeld();
		return $fences !== null;
	}

	/** Renews a plain lock. False: it is lost. */
	public function keep(): bool
	{
		try {
			if (str_ends_with($this->cell, '/plain')) {
				$this->lock->renew();
			}
		} catch (FailureException | LostException) {
			// The earlier lease still counts.
		}
		return $this->isHeld();
	}

	public function release(): bool
	{
		$this->isHeld();
		$this->record['until'] = min($this->record['until'], moment());
		try {
			return $this->record['released'] = $this->lock->release();
		} catch (FailureException) {
			return $this->record['released'] = false;
		}
	}

	private function isHeld(): bool
	{
		[$now, $remaining] = [moment(), $this->lock->remaining()];
		if ($remaining > 0) {
			$this->record['until'] = $now + $remaining;
		}
		return $remaining > 0;
	}
}

/** Competes for one lock of each cell. Once told so, it goes on until it has acquired and released each of them again. */
function contend(string $dsn, array $cells, array $tags, int $seed): void
{
	mt_srand($seed);
	$client = patient_client($dsn);
	$holds = $records = [];
	$missing = array_fill_keys($cells, 'held by others');
	$recovered = INF;
	tell('ready');
	while ($holds !== [] || ($missing !== [] && moment() < $recovered + 60)) {
		$recovered = idle(0.05) ? $recovered : hear();
		$cell = $cells[array_rand($cells)];
		$hold = $holds[$cell] ?? null;
		if ($hold !== null && (!$hold->keep() || mt_rand(0, 2) > 0)) {
			if ($hold->release() && $hold->record['asked'] > $recovered) {
				unset($missing[$cell]);
			}
			$records[] = $hold->record;
			unset($holds[$cell]);
		} elseif ($hold === null && isset($missing[$cell]) && moment() < $recovered + 60) {
			// Short enough for the thread to renew it now and then.
			$hold = new Hold($client, $cell, ["$tags[0]$cell", ...array_map(fn ($tag) => "$tag$cell+", $tags)], 2.0);
			try {
				if ($hold->acquire(mt_rand(0, 1) * 0.05, writer: mt_rand(0, 2) === 0)) {
					$holds[$cell] = $hold;
				}
			} catch (FailureException | LostException $problem) {
				$missing[$cell] = show($problem);
			}
		}
	}
	tell([$records, $missing]);
}

/** Holds locks through the whole scene, and tells which it lost. @param array $wanted pairs of a cell and a tag */
function hold(string $dsn, array $wanted, float $ttl): void
{
	$client = patient_client($dsn);
	// Connects to every node of a quorum. A node that is slow to connect would miss the first lock:
	// docs/operations/quorum.md.
	$client->inspect('any');
	$holds = $lost = [];
	foreach ($wanted as $i => [$cell, $tag]) {
		$holds[$i] = new Hold($client, $cell, ["{$tag}long $cell", "{$tag}long $cell+"], $ttl);
		if (!$holds[$i]->acquire(30.0)) {
			throw new RuntimeException("no $cell on $tag");
		}
	}
	tell('ready');
	while (idle(1.0)) {
		$lost += array_filter(array_diff_key($holds, $lost), fn (Hold $hold) => !$hold->keep());
	}
	$lost += array_filter($holds, fn (Hold $hold) => !$hold->keep() || !$hold->release());
	tell(array_values(array_intersect_key($wanted, $lost)));
}

/** Takes a free lock on each master. Returns what went wrong. */
function lock_everywhere(Client $client, array $tags, float $wait): array
{
	$problems = [];
	foreach ($tags as $tag) {
		try {
			$lock = $client->lock($tag . bin2hex(random_bytes(8)));
			if ($lock->acquire($wait) === null || !$lock->release()) {
				$problems[$tag] = 'refused';
			}
		} catch (FailureException $problem) {
			$problems[$tag] = show($problem);
		}
	}
	return $problems;
}

/** Tries once whenever the scene names a wait, and tells the result. A busy worker also keeps trying in between. */
function probe(string $dsn, array $tags, bool $busy): void
{
	$client = patient_client($dsn);
	while (true) {
		while ($busy && idle(0.25)) {
			lock_everywhere($client, [$tags[array_rand($tags)]], 0.0);
		}
		tell(lock_everywhere($client, $tags, hear()));
	}
}
