<?php

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\GuardedMutex;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\SuccessorCheck;

require __DIR__ . '/../../../tests/system/compatibility/autoload.inc';
foreach (['check', 'resp', 'server', 'cluster', 'sentinel'] as $file) {
	require_once __DIR__ . "/../../../tests/php/include/$file.inc";
}

/** Work that has just acquired a lock of its own. */
final class Work
{
	public readonly string $name;
	public readonly GuardedMutex $lock;
	public readonly Reacquisition $reacquisition;
	public readonly int $fence;
	public int $reports = 0;
	private readonly PDO $table;

	public function __construct(
		public readonly Client $client,
		private readonly ?int $limit = null,
		bool $isFenced = true,
		float $ttl = 60.0,
		float $renewFor = 600.0,
		bool $renews = false,
		?string $name = null,
	) {
		$this->name = $name ?? bin2hex(random_bytes(6));
		$this->lock = $this->newLock($ttl, $renews ? $renewFor : 0.0);
		$this->fence = acquire_briefly($this->lock);
		$report = fn () => $this->reports++;
		$isSemaphore = $limit !== null;
		$this->reacquisition = new Reacquisition($this->lock, $client, $this->name, $renewFor, $report, $isSemaphore);
		Schema::create($this->table = $table = new PDO('sqlite::memory:'));
		if ($isFenced && $limit === null) {
			$connect = static fn (): array => [$table, FenceGuard::DEFAULT_TABLE];
			$this->reacquisition->relyOn(new SuccessorCheck(new Claim($this->name, $this->fence), ['main'], $connect));
		}
	}

	public function newLock(float $ttl = 60.0, float $renewFor = 0.0): GuardedMutex
	{
		return $this->limit === null
			? $this->client->lock($this->name, $ttl, renewFor: $renewFor, label: 'work')
			: $this->client->semaphore($this->name, $this->limit, $ttl, renewFor: $renewFor, label: 'work');
	}

	public function recordSuccessor(): void
	{
		$this->table->beginTransaction();
		(new FenceGuard($this->table))->check($this->name, $this->fence + 1);
		$this->table->commit();
	}

	/** @return 'holds its lock'|'goes on without it'|'stops' */
	public function checkpoint(bool $needsLock = false): string
	{
		$reports = $this->reports;
		if (!$this->reacquisition->mayGoOn($needsLock)) {
			return 'stops';
		}
		// A short lease may already have ended again.
		return $this->reports > $reports || $this->lock->isHeld() ? 'holds its lock' : 'goes on without it';
	}

	public function outliveLease(): void
	{
		wait_until(fn () => !$this->lock->isHeld(), 'the lease has ended');
	}
}
