<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Locks;

use Closure;
use RedisLock\Common\Console\ClientSettings;
use RedisLock\Common\Support\Capabilities;
use RedisLock\LockProvider;
use RedisLock\Symfony\Config\Timeouts;
use Symfony\Component\Lock\Key;
use Throwable;
use WeakMap;

/**
 * Remembers the client of each Key. A Client service that is not shared follows the current tenant, but a lock must be
 * renewed and released where it was taken.
 *
 * @internal
 * @template T of LockProvider
 */
final class ClientPerKey
{
	/** @var WeakMap<object, T> */
	private WeakMap $clients;

	/** @var WeakMap<Key, array{token: string}|false> the state of a Key whose release is postponed; false until then */
	private WeakMap $postponed;

	/** @var T|null the client that was chosen last */
	private ?LockProvider $last = null;

	/** @param Closure(): T $current */
	public function __construct(private readonly Closure $current)
	{
		$this->clients = new WeakMap();
		$this->postponed = new WeakMap();
	}

	/**
	 * @template C of LockProvider
	 * @param C|Closure(): (C|self<C>) $client as a store has received it. The store must keep the result, because
	 *        users rely on a single call of their closure
	 * @return self<C>
	 */
	public static function from(LockProvider|Closure $client): self
	{
		if ($client instanceof Closure) {
			// Check the version here, because the closure may return the application's own client, which ClientFactory
			// has not checked.
			Capabilities::checkVersion();
			$client = $client();
		}
		return $client instanceof self ? $client : new self(static fn () => $client);
	}

	/** @return T */
	public function of(object $key): LockProvider
	{
		return $this->clients[$key] ??= ($this->current)();
	}

	/**
	 * Assigns the current client to the Key. Call this before each new acquisition.
	 *
	 * @return bool whether the Key had a client with other settings
	 */
	public function choose(object $key): bool
	{
		$previous = $this->clients[$key] ?? null;
		$client = ($this->current)();
		$this->clients[$key] = $client;
		$this->last = $client;
		return $previous !== null && !self::areAlike($previous, $client);
	}

	/**
	 * Releases a lock that another process has taken. The Key does not say which client took the lock, so this tries
	 * each client that may have it. That is safe, because an owner token fits only one lock.
	 *
	 * @return bool|null null: the release waits for follow()
	 */
	public function release(Key $key): ?bool
	{
		$state = $key->getState(KeyState::LOCK);
		$known = $this->clients[$key] ?? null;
		if ($known !== null && self::releaseAt($known, $key, $state['token'])) {
			return true;
		}
		$problem = null;
		$current = $this->currentOrNull($problem);
		if ($current !== null && !self::areAlike($known, $current)) {
			// Remember this client before the release, so that a failed release is retried with the same client.
			$this->clients[$key] = $current;
			if (self::releaseAt($current, $key, $state['token'])) {
				return true;
			}
		}
		$isLastNew = !self::areAlike($known, $this->last) && !self::areAlike($current, $this->last);
		if ($isLastNew && $this->releaseAtLast($key, $state['token'])) {
			return true;
		}
		if (isset($this->postponed[$key])) {
			$this->postponed[$key] = $state;
			return null;
		}
		return $problem === null || $known !== null ? false : throw $problem;
	}

	/** Lets release() postpone this Key until follow() is called, if the current client does not have its lock. */
	public function allowPostponing(Key $key): void
	{
		$this->postponed[$key] = false;
	}

	/**
	 * Gives a received Key the client of the tenant that a middleware may just have entered, and completes the Key's
	 * postponed release.
	 */
	public function follow(Key $key): void
	{
		$state = $this->postponed[$key] ?? false;
		$client = $state !== false || $key->hasState(KeyState::LOCK) ? $this->currentOrNull() : null;
		if ($client === null || self::areAlike($this->clients[$key] ?? null, $client)) {
			return;
		}
		$this->clients[$key] = $client;
		if ($state !== false) {
			// Restore the Key's state during the release. If Redis fails, the Key then keeps its owner token, and the
			// message's retry releases the lock.
			$key->setState(KeyState::LOCK, $state);
			if (self::releaseAt($client, $key, $state['token'])) {
				unset($this->postponed[$key]);
			}
			$key->removeState(KeyState::LOCK);
		}
	}

	/**
	 * Returns the current client, or null if its factory throws, as an application's factory may outside a tenant.
	 *
	 * @return T|null
	 */
	private function currentOrNull(?Throwable &$problem = null): ?LockProvider
	{
		try {
			return ($this->current)();
		} catch (Throwable $thrown) {
			$problem = $thrown;
			return null;
		}
	}

	/**
	 * Tries the release with the client that was chosen last, because a handler may have entered the tenant itself, and
	 * have taken a lock there.
	 */
	private function releaseAtLast(Key $key, #[\SensitiveParameter] string $token): bool
	{
		try {
			return (bool) $this->last?->release(LockName::fit((string) $key), $token);
		} catch (Throwable) {
			// Ignore the error, because this client may belong to another tenant, whose outage must not fail the
			// release.
			return false;
		}
	}

	private static function releaseAt(LockProvider $client, Key $key, #[\SensitiveParameter] string $token): bool
	{
		return Timeouts::retry($client)->releaseToken($client, LockName::fit((string) $key), $token);
	}

	/**
	 * Whether two clients reach the same locks. This compares their settings, because a service that is not shared is a
	 * new object each time. A fake client has no settings, and so only equals itself.
	 */
	private static function areAlike(?LockProvider $one, ?LockProvider $other): bool
	{
		if ($one === $other || $one === null || $other === null) {
			return $one === $other;
		}
		$settings = ClientSettings::of($one);
		return $settings !== [] && $settings === ClientSettings::of($other);
	}
}
