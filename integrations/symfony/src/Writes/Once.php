<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Exception as DbalException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\Writes\Claim;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Symfony\Messenger\Connections;
use Throwable;

/** @internal MessageLock::once() */
final class Once
{
	public const NO_FENCE = 'once() needs fenceWrites: true, and its connection in redislock.fence_connections. '
		. 'A test that builds the MessageLock itself passes doctrine: $managerRegistry.';

	public function __construct(private readonly Databases $databases, private readonly ?Connections $worker = null)
	{
	}

	/** @param Claim|null $own for a handler that is called without the bus */
	public function run(string $id, callable $callback, ?string $name, ?Claim $own): bool
	{
		$name ??= $this->databases->defaultName();
		$scope = Scope::open(array_filter([$own]), [$name]);
		try {
			$claim = array_reverse(Scope::claimsOn($name))[0] ?? throw new CannotFenceException(self::NO_FENCE);
			return $this->transaction($this->databases->primary($name), $name, $claim, $id, $callback);
		} finally {
			$scope->close();
		}
	}

	private function transaction(Connection $db, string $name, Claim $claim, string $id, callable $callback): bool
	{
		$flush = fn () => array_map(static fn ($manager) => $manager->flush(), $this->databases->managersOf($db));
		// Earlier changes are not the callback's: they must neither depend on the id nor be lost with a rollback.
		$flush();
		[$level, $inUse] = [$db->getTransactionNestingLevel(), null];
		try {
			$db->beginTransaction();
			$session = FencedConnection::of(Databases::pdo($db, $name), $name)
				?? throw new CannotFenceException(self::NO_FENCE);
			$hasRun = $session->once($claim, $id, function () use ($callback, $flush, &$inUse): void {
				$inUse = array_filter(array_map(array_filter(...), $this->databases->loadedEntities()));
				$callback();
				$flush();
			}, $db->getTransactionNestingLevel(...));
			$db->commit();
			return $hasRun;
		} catch (Throwable $problem) {
			// No flush may write the callback's changes, or silently skip those to an entity that was loaded before.
			foreach ($inUse === null ? [] : $this->databases->managersOf($db) as $manager) {
				$manager->clear();
				if (isset($inUse[spl_object_id($manager)]) || !$manager->isOpen()) {
					$manager->close();
					$this->worker?->markStale();
				}
			}
			self::rollBack($db, $level);
			$saysSo = $problem instanceof DbalException || $problem instanceof NotInTransactionException;
			if (!$saysSo && $db->getTransactionNestingLevel() < $level) {
				// A caller that catches its callback's exception would go on without its transaction.
				throw new NotInTransactionException('once() has lost the transaction of its caller', 0, $problem);
			}
			throw $problem;
		}
	}

	private static function rollBack(Connection $db, int $level): void
	{
		try {
			for ($open = $db->getTransactionNestingLevel(); $open > $level; $open--) {
				$db->rollBack();
			}
		} catch (Throwable) {
			// The server has ended the transaction, as after MySQL's deadlock. DBAL would go on counting it.
			$db->close();
			try {
				// Only a rollback clears DBAL's rollback-only flag.
				$db->beginTransaction();
				$db->rollBack();
			} catch (Throwable) {
				$db->close();
			}
		}
	}
}
