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

	/** Those of the transaction with the latest write, until it ends. */
	private ?TransactionListeners $uncommitted = null;

	/** @param array<EntityManagerInterface> $managers */
	private function __construct(private array $managers, private ?Closure $whenFlushed)
	{
	}

	/**
	 * @param array<EntityManagerInterface> $managers
	 * @param Closure(): (Closure(bool): void) $whenFlushed runs after each flush of these managers. What it returns
	 *        learns whether that flush was committed
	 */
	public static function watch(array $managers, Closure $whenFlushed): self
	{
		$writes = new self($managers, $whenFlushed);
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
		$this->whenFlushed = $this->uncommitted = null;
	}

	public function postFlush(): void
	{
		$listener = $this->whenFlushed?->__invoke();
		if ($listener === null) {
			return;
		}
		if ($this->uncommitted === null) {
			$listener(true);
		} else {
			$this->uncommitted->add('flush ' . spl_object_id($listener), $listener);
		}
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
		foreach (self::$running as $id => $writes) {
			$writes->exist = true;
			$writes->uncommitted = $listeners;
			$listeners->add("writes $id", $writes->end(...));
		}
	}

	private function end(bool $isCommitted): void
	{
		$this->uncommitted = null;
		$this->areRolledBack = $this->areRolledBack || !$isCommitted;
	}
}
