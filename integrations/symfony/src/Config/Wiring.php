<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

/**
 * Describes how the application's container uses the bundle. WiringPass collects these facts at compile time.
 *
 * @internal
 */
final class Wiring
{
	/**
	 * @param Settings $resources what each resource of framework.lock names: a DSN, "redislock" or a service's class
	 * @param bool $clientMayChange the Client service may differ from one use to the next, as it does between tenants
	 * @param bool $usesStore a service other than those resources asks for the bundle's LockFactory or LockStore
	 * @param bool $locksMessages a locking middleware exists, either the bundle's or one that the application has built
	 * @param list<class-string> $messages the known classes of messages that name a lock
	 * @param bool $takesLocks a message has a lock, or a service asks for Fenced. The Once service does not count,
	 *        because it needs no Redis
	 * @param bool $isDebug the kernel is in debug mode, as it is in development and in tests
	 * @param list<'servers'|'prefix'> $clientOmits the arguments that the Client service leaves to php.ini
	 */
	public function __construct(
		public readonly Settings $resources,
		public readonly bool $hasOwnClient,
		public readonly bool $clientMayChange,
		public readonly bool $usesStore,
		public readonly bool $usesSemaphores,
		public readonly bool $locksMessages,
		public readonly array $messages,
		public readonly bool $takesLocks,
		public readonly bool $isDebug,
		public readonly array $clientOmits,
	) {
	}
}
