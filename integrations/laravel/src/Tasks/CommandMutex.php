<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tasks;

use Illuminate\Console\CacheCommandMutex;
use Illuminate\Console\Command;
use RedisLock\Laravel\Lock;
use RedisLock\Laravel\Store;

/**
 * The mutex of isolated commands, with a self-renewing lease.
 *
 * @internal
 */
final class CommandMutex extends CacheCommandMutex
{
	/** @var array<string, Lock> static, because Laravel makes one mutex to lock and another to unlock */
	private static array $locks = [];

	/** @param Command $command */
	public function create($command): bool
	{
		$store = $this->cache->store($this->store)->getStore();
		if (!$store instanceof Store) {
			return parent::create($command);
		}
		$name = $this->commandMutexName($command);
		$expiry = method_exists($command, 'isolationLockExpiresAt') ? $command->isolationLockExpiresAt() : 3600;
		$lock = $store->taskLock($name, $this->secondsUntil($expiry), "artisan {$command->getName()}");
		if (!$lock->acquire()) {
			return false;
		}
		self::$locks[$name] = $lock;
		return true;
	}

	/** @param Command $command */
	public function forget($command): bool
	{
		$name = $this->commandMutexName($command);
		$lock = self::$locks[$name] ?? null;
		unset(self::$locks[$name]);
		return $lock?->release() ?? (bool) parent::forget($command);
	}
}
