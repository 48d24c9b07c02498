<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Events;
use RedisLock\Pdo\Sql\Statement;
use RedisLock\Pdo\Sql\TransactionSql;

/**
 * Follows what one callback writes inside transactions, because an entity keeps a value that was rolled back.
 *
 * @internal
 */
final class TransactionWrites
{
	/** @var array<int, self> those of the running callbacks */
	private static array $running = [];

	public bool $exist = false;

	public bool $areRolledBack = false;

	/** @var array<int, true> one entry for each connection with uncommitted writes */
	private array $pending = [];

	/** @param array<EntityManagerInterface> $managers */
	private function __construct(private array $managers, private ?Closure $whenSaved)
	{
	}

	/**
	 * @param array<EntityManagerInterface> $managers
	 * @param Closure(): void $whenSaved runs after a commit, and after a flush of these managers, if all writes so far
	 *        are committed
	 */
	public static function watch(array $managers, Closure $whenSaved): self
	{
		$writes = new self($managers, $whenSaved);
		foreach ($managers as $manager) {
			$manager->getEventManager()->addEventListener(Events::postFlush, $writes);
		}
		return self::$running[spl_object_id($writes)] = $writes;
	}

	public function stop(): void
	{
		unset(self::$running[spl_object_id($this)]);
		foreach ($this->managers as $manager) {
			$manager->getEventManager()->removeEventListener(Events::postFlush, $this);
		}
		// An open transaction keeps this object.
		$this->managers = [];
		$this->whenSaved = null;
	}

	/** A flush only marks its collections as clean after its commit. */
	public function postFlush(): void
	{
		$this->reportIfSaved();
	}

	/** For each statement in a transaction of a fenced connection. */
	public static function beforeStatement(string $sql, TransactionListeners $listeners, bool $isMySql): void
	{
		// A locking read counts as a write for the fence, but changes nothing.
		if (self::$running === [] || TransactionSql::verb($sql) !== null || preg_match('/^\s*select\b/i', $sql) === 1) {
			return;
		}
		if (!Statement::watched($sql, $isMySql ? 'mysql' : 'pgsql', hasEscapes: $isMySql)->mayWrite()) {
			return;
		}
		$connection = spl_object_id($listeners);
		foreach (self::$running as $id => $writes) {
			$writes->exist = $writes->pending[$connection] = true;
			$listeners->add("writes $id", static fn (bool $isCommitted) => $writes->end($connection, $isCommitted));
		}
	}

	private function end(int $connection, bool $isCommitted): void
	{
		unset($this->pending[$connection]);
		$this->areRolledBack = $this->areRolledBack || !$isCommitted;
		$this->reportIfSaved();
	}

	private function reportIfSaved(): void
	{
		if ($this->pending === [] && !$this->areRolledBack) {
			$this->whenSaved?->__invoke();
		}
	}
}
