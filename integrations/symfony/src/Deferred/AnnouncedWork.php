<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Deferred;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Pdo\Table\Claim;

/**
 * The work that a deferred message may announce, and what that work still needs to be saved.
 *
 * @internal
 */
final class AnnouncedWork
{
	/** Whether a callback around the dispatch has thrown. Otherwise the message is sent in any case. */
	public bool $hasFailed = false;

	public bool $isLost = false;

	/** How many open transactions must still commit. */
	public int $commits = 0;

	/** @var array<int, EntityManagerInterface> those that must still flush, by the object id of their unit of work */
	public array $flushes = [];

	/** @var array<Claim>|null if nothing was written before the dispatch, the claims under which that may happen */
	public ?array $idleClaims = null;

	public function fail(): void
	{
		$this->hasFailed = true;
		foreach ($this->flushes as $manager) {
			// run() only leaves a manager open if its changes are not the callback's.
			$this->isLost = $this->isLost || !$manager->isOpen();
		}
		if ($this->idleClaims !== null && !array_filter(array_column($this->idleClaims, 'hasWritten'))) {
			$this->isLost = true;
		}
	}

	public function endTransaction(bool $isCommitted): void
	{
		$this->commits--;
		$this->isLost = $this->isLost || !$isCommitted;
	}

	public function mayBeAnnounced(): bool
	{
		return !$this->hasFailed || (!$this->isLost && $this->commits === 0);
	}
}
