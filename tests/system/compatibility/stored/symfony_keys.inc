<?php

/* Serialized keys of semaphores and of the migrating stores. Each keeps its state under its store's class name. */

declare(strict_types=1);

use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\MigratingLockStore;
use RedisLock\Symfony\MigratingSemaphoreStore;
use RedisLock\Symfony\SemaphoreStore;
use Symfony\Component\Lock;
use Symfony\Component\Semaphore;

/** The database of Symfony's own stores. */
function previous(string $socket): Predis\Client
{
	return new Predis\Client(['scheme' => 'unix', 'path' => $socket, 'database' => 1]);
}

/** Symfony's lock or semaphore of this kind. A key of null is a new one. */
function open(string $socket, string $kind, ?object &$key = null): Lock\Lock|Semaphore\Semaphore
{
	$client = new RedisLock\Client("unix://$socket");
	$isMigrating = str_starts_with($kind, 'migrating');
	if (str_ends_with($kind, 'semaphore')) {
		$store = new SemaphoreStore($client);
		if ($isMigrating) {
			$store = new MigratingSemaphoreStore($store, new Semaphore\Store\RedisStore(previous($socket)));
		}
		return new Semaphore\Semaphore($key ??= new Semaphore\Key($kind, 3, 2), $store, 600.0, false);
	}
	$store = new LockStore($client);
	if ($isMigrating) {
		$store = new MigratingLockStore($store, new Lock\Store\RedisStore(previous($socket)));
	}
	return new Lock\Lock($key ??= new Lock\Key($kind), $store, 600.0, false);
}

function write(string $socket): array
{
	$written = [];
	foreach (['migrating lock', 'semaphore', 'migrating semaphore'] as $kind) {
		$key = null;
		$lock = open($socket, $kind, $key);
		same(true, $lock->acquire(), "$kind: acquired");
		$written[$kind] = base64_encode(serialize($key));
	}
	return $written;
}

function read(string $socket, array $written): void
{
	$previous = previous($socket);
	foreach ($written as $kind => $serialized) {
		$key = unserialize(base64_decode($serialized));
		$lock = open($socket, $kind, $key);
		same([true, false], [$lock->isAcquired(), open($socket, $kind)->acquire()], "$kind: the key holds it");
		$lock->refresh(6000.0);
		if (str_starts_with($kind, 'migrating')) {
			$left = max(array_map(fn (string $name): int => $previous->ttl($name), $previous->keys("*$kind*")));
			check($left > 5000, "$kind: the previous store is refreshed too", left: $left);
		}
		$lock->release();
		same(true, open($socket, $kind)->acquire(), "$kind: it is free after the release");
	}
}
