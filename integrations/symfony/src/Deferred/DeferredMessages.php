<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Deferred;

use Closure;
use Doctrine\ORM\Event\PostFlushEventArgs;
use Doctrine\ORM\Event\PreFlushEventArgs;
use Doctrine\ORM\Events;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Symfony\Reload\Unflushed;
use RedisLock\Symfony\Support\ClosureMiddleware;
use RedisLock\Symfony\Support\Connections;
use RedisLock\Symfony\Writes\Databases;
use RedisLock\Symfony\Writes\DbalFence;
use RedisLock\Symfony\Writes\TransactionListeners;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Throwable;

/**
 * Decides which deferred messages are still sent after a run() callback throws. run() has no transaction, so part of
 * its work may be committed. A message is sent if the work that it announces was committed. We assume that it announces
 * the changes that were pending at its dispatch, or else the writes before its dispatch. If there were neither, it
 * announces the first write after its dispatch.
 *
 * Any flush in a catch block counts as the commit of the pending changes, even after refresh() or clear(). If the
 * exception also ends a handler, Messenger drops the message. A message that was dispatched in a transaction of an
 * unfenced connection is dropped too.
 *
 * @internal
 */
final class DeferredMessages
{
	/** How many entities the dispatches between two flushes may search. Later dispatches assume a change. */
	private const SEARCH_LIMIT = 20_000;

	private int $running = 0;

	/**
	 * @var list<AnnouncedWork> the work of each message. This and the next three properties are cleared when the
	 *        outermost callback ends
	 */
	private array $all = [];

	/** @var array<int, list<AnnouncedWork>> the work that awaits a flush, by Doctrine's unit of work */
	private array $unflushed = [];

	/** @var list<AnnouncedWork> the work that awaits the first write, and no flush */
	private array $idle = [];

	/** @var array<int, int> how many entities were searched since the last flush, by unit of work */
	private array $searched = [];

	public function __construct(private readonly Databases $databases, private readonly Connections $connections)
	{
	}

	/**
	 * Calls $run, and returns its exception instead of throwing it. Symfony would drop all deferred messages if it saw
	 * the exception.
	 */
	public function attempt(Closure $run): ?Throwable
	{
		foreach ($this->databases->managers as $manager) {
			// Never remove this listener, because Symfony's event manager crashes if a nested flush removes a listener.
			$manager->getEventManager()->addEventListener([Events::preFlush, Events::postFlush], $this);
		}
		$first = count($this->all);
		$this->running++;
		try {
			$run();
			return null;
		} catch (Throwable $problem) {
			foreach (array_slice($this->all, $first) as $work) {
				$work->fail();
				if ($work->idleClaims !== null) {
					// Wait for open transactions too, because the first write may be in one of them.
					$this->awaitCommits($work);
				}
			}
			return $problem;
		} finally {
			if (--$this->running === 0) {
				$this->all = [];
				$this->unflushed = [];
				$this->idle = [];
				$this->searched = [];
			}
		}
	}

	/** @return StackInterface the rest of the bus for a message that is being deferred */
	public function watch(StackInterface $stack): StackInterface
	{
		if ($this->running === 0) {
			return $stack;
		}
		$work = $this->all[] = new AnnouncedWork();
		$this->awaitCommits($work);
		$this->awaitFlushes($work);
		$name = $this->databases->names[0];
		$claims = Scope::claimsOn($name);
		$work->idleClaims = array_filter(array_column($claims, 'hasWritten')) === [] ? $claims : null;
		if ($work->flushes === [] && $work->idleClaims !== null) {
			$this->idle[] = $work;
		}
		if ($work->flushes !== [] || $work->idleClaims !== null) {
			$this->listenersOf($name)->add(self::class, $this->afterTransaction(...));
		}
		return ClosureMiddleware::stack(static fn (Envelope $due): Envelope =>
			$work->mayBeAnnounced() ? $stack->next()->handle($due, $stack) : $due);
	}

	/** Makes a dispatch during the flush assume a change, because a search cannot see the changes being flushed. */
	public function preFlush(PreFlushEventArgs $event): void
	{
		if ($this->running > 0) {
			$this->searched[spl_object_id($event->getObjectManager()->getUnitOfWork())] = self::SEARCH_LIMIT;
		}
	}

	/** Runs after the application's listeners, so it also covers the messages that they have dispatched. */
	public function postFlush(PostFlushEventArgs $event): void
	{
		$id = spl_object_id($event->getObjectManager()->getUnitOfWork());
		unset($this->searched[$id]);
		foreach ($this->unflushed[$id] ?? [] as $work) {
			unset($work->flushes[$id]);
			$work->idleClaims = null;
			$this->awaitCommits($work);
		}
		unset($this->unflushed[$id]);
	}

	private function afterTransaction(bool $isCommitted): void
	{
		if (!$isCommitted) {
			foreach (array_merge($this->idle, ...$this->unflushed) as $work) {
				$work->isLost = true;
			}
			$this->unflushed = [];
		}
		$this->idle = [];
	}

	private function awaitCommits(AnnouncedWork $work): void
	{
		$open = array_filter($this->connections->transactionLevels());
		foreach ($this->databases->names as $name) {
			$db = $this->databases->connection($name);
			if ($db->isTransactionActive()) {
				unset($open[spl_object_id($db)]);
				$work->commits++;
				$key = spl_object_id($work) . " deferred $work->commits";
				$this->listenersOf($name)->add($key, $work->endTransaction(...));
			}
		}
		// Treat the work as lost if an unfenced connection is in a transaction, because we cannot see its commit.
		$work->isLost = $work->isLost || $open !== [];
	}

	private function awaitFlushes(AnnouncedWork $work): void
	{
		foreach ($this->databases->managers as $manager) {
			$id = spl_object_id($manager->getUnitOfWork());
			$searched = $this->searched[$id] ?? 0;
			if ($searched >= self::SEARCH_LIMIT || Unflushed::in([$manager]) !== []) {
				$work->flushes[$id] = $manager;
				$this->unflushed[$id][] = $work;
				$this->searched[$id] = self::SEARCH_LIMIT;
			} else {
				$this->searched[$id] = $searched + $manager->getUnitOfWork()->size();
			}
		}
	}

	private function listenersOf(string $name): TransactionListeners
	{
		return DbalFence::of($this->databases->connection($name), $name)->listeners ??= new TransactionListeners();
	}
}
