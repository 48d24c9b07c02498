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

	/** @var WeakMap<Key, array{token: string}|false> a Key's state while its release waits, or false before that */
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
			// It may be the application's own client, which ClientFactory has not made.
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
	 * Gives the Key the client of this moment. Call it before each new acquisition.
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
	 * Releases a lock that another process has taken. Its Key does not say where, so this tries each client that may
	 * have the lock. That is safe, because an owner token fits only one lock.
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
			// Keep it, so that a release that fails is repeated there.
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

	/** Lets the release of this Key wait for follow(), if the current client does not have its lock. */
	public function allowPostponing(Key $key): void
	{
		$this->postponed[$key] = false;
	}

	/** Moves a received Key to the tenant that a middleware may just have entered, and completes a waiting release. */
	public function follow(Key $key): void
	{
		$state = $this->postponed[$key] ?? false;
		$client = $state !== false || $key->hasState(KeyState::LOCK) ? $this->currentOrNull() : null;
		if ($client === null || self::areAlike($this->clients[$key] ?? null, $client)) {
			return;
		}
		$this->clients[$key] = $client;
		if ($state !== false) {
			// If Redis fails, the Key keeps its owner token, so that the message's retry releases the lock.
			$key->setState(KeyState::LOCK, $state);
			if (self::releaseAt($client, $key, $state['token'])) {
				unset($this->postponed[$key]);
			}
			$key->removeState(KeyState::LOCK);
		}
	}

	/**
	 * An application's factory may throw outside a tenant.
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

	/** A handler may have entered the tenant itself, and have taken a lock there. */
	private function releaseAtLast(Key $key, #[\SensitiveParameter] string $token): bool
	{
		try {
			return (bool) $this->last?->release(LockName::fit((string) $key), $token);
		} catch (Throwable) {
			// The client may be another tenant's, whose outage must not fail this release.
			return false;
		}
	}

	private static function releaseAt(LockProvider $client, Key $key, #[\SensitiveParameter] string $token): bool
	{
		return Timeouts::retry($client)->releaseToken($client, LockName::fit((string) $key), $token);
	}

	/** A service that is not shared is a new object each time, so compare the settings. A fake has none. */
	private static function areAlike(?LockProvider $one, ?LockProvider $other): bool
	{
		if ($one === $other || $one === null || $other === null) {
			return $one === $other;
		}
		$settings = ClientSettings::of($one);
		return $settings !== [] && $settings === ClientSettings::of($other);
	}
}
