<?php
declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use Closure;
use Psr\Log\LoggerInterface;
use RedisLock\Client;
use RedisLock\Common\Support\Report;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Config\Durations;
use RedisLock\Symfony\Doctor\Resources;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\MigratingLockStore;
use Symfony\Component\Lock\LockFactory as SymfonyLockFactory;
use Symfony\Component\Lock\PersistingStoreInterface;
use Symfony\Component\Lock\Store\StoreFactory as SymfonyStoreFactory;

/**
 * Makes what framework.lock names: what is ours, and everything else as Symfony does.
 *
 * @internal
 */
final class StoreFactory
{
	private ?PersistingStoreInterface $previous = null;

	/**
	 * @param object|string|null $migrateFrom what framework.lock named before the switch to redislock
	 * @param float|null $timeout the bundle's. If there is one, no store waits out a stall
	 */
	public function __construct(
		private readonly LockStore $default,
		private readonly ?LoggerInterface $logger,
		private readonly bool $confirmRelease,
		#[\SensitiveParameter] private readonly object|string|null $migrateFrom,
		private readonly ?float $timeout,
		private readonly Resources $resources,
	) {
	}

	/**
	 * @param object|string $connection "redislock" (the store of the bundle), a DSN, a store, a Client, a closure that LockStore
	 *        accepts, or what Symfony knows
	 */
	public function createStore(#[\SensitiveParameter] object|string $connection): PersistingStoreInterface
	{
		$store = $this->create($connection);
		if (!$store instanceof LockStore || !$this->migrateFrom) {
			return $store;
		}
		$this->previous ??= $this->create($this->migrateFrom);
		if ($this->previous instanceof LockStore) {
			throw new \InvalidArgumentException('redislock.migrate_from.lock must name the previous store, not redislock.');
		}
		return new MigratingLockStore($store, $this->previous);
	}

	private function create(#[\SensitiveParameter] object|string $connection): PersistingStoreInterface
	{
		if ($connection === 'redislock') {
			return $this->default;
		}
		if ($connection instanceof PersistingStoreInterface) {
			return $connection;
		}
		if ($connection instanceof Client || $connection instanceof Closure) {
			$client = function () use ($connection) {
				$this->report($this->resources->withClient());
				return $connection instanceof Closure ? $connection() : $connection;
			};
			return $this->logged(new LockStore($client, confirmRelease: $this->confirmRelease, taskLease: $this->default->taskLease));
		}
		if (is_string($connection) && Dsn::isOurs($connection)) {
			$dsn = Dsn::parse($connection);
			$client = function () use ($connection, $dsn) {
				$this->report($this->resources->withDsn($dsn));
				return ClientFactory::create(
					$connection,
					connectTimeout: $this->resources->longer('connect_timeout', $dsn),
					timeout: $this->resources->longer('timeout', $dsn),
					retryFor: $this->resources->longer('retry_for', $dsn),
					hasTimeout: $this->timeout !== null,
				);
			};
			$confirm = $dsn->confirmRelease() ?? $this->confirmRelease;
			return $this->logged(new LockStore($client, $dsn->initialTtl() ?? Durations::DEFAULTS['initial_ttl'], $dsn->maxWait(), confirmRelease: $confirm, taskLease: $this->default->taskLease));
		}
		return SymfonyStoreFactory::createStore($connection);
	}

	/** The factory that belongs to a store: the locks of ours have a fence. */
	public static function createLockFactory(PersistingStoreInterface $store): SymfonyLockFactory
	{
		return $store instanceof LockStore || $store instanceof MigratingLockStore ? new LockFactory($store) : new SymfonyLockFactory($store);
	}

	/** @param list<Report> $reports */
	private function report(array $reports): void
	{
		if ($this->logger === null) {
			return;
		}
		foreach ($reports as $report) {
			$report->log($this->logger->warning(...));
		}
	}

	private function logged(LockStore $store): LockStore
	{
		if ($this->logger !== null) {
			$store->setLogger($this->logger);
		}
		return $store;
	}
}
