<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Closure;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Holder;
use RedisLock\Common\Support\ParkedFlag;
use RedisLock\FailureException;
use RedisLock\LockProvider;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Locks\LockName;
use RedisLock\Symfony\Requirements\Requirement;
use Symfony\Component\Messenger\Envelope;

/**
 * Keeps a message with a list from starving. Two locks that each have a backlog may never be free at once, so the
 * worker then takes the locks in turn, and keeps each while it waits for the next.
 *
 * That blocks the worker and the earlier locks. So a message with only one contended lock is simply requeued, only one
 * worker waits for each pair of locks, and no worker waits twice for the same holder, which may be dead.
 *
 * @internal
 */
final class Turns
{
	/** Seconds that a turn waits for each lock, and for all of them. */
	private const WAIT = 2.0;
	private const TOTAL_WAIT = 6.0;

	/** Seconds for which a lock counts as contended after a refusal. That covers the longest default delay. */
	private const CONTENDED_FOR = 32.0;

	private const MAX_HOLDERS = 100;

	/** @var array<array-key, mixed> by lock: the fencing token of a holder that has outlasted a turn, oldest first */
	private array $slowHolders = [];

	/** @param Closure(): LockProvider $client */
	public function __construct(private readonly Closure $client)
	{
	}

	/**
	 * Call it when a worker's message was refused, and holds no lock.
	 *
	 * @param Closure(float, float): ?string $acquire takes the locks in their order. It gets the wait for each, and the
	 *        end of all waits by hrtime(). It returns the name of a lock that has stayed busy, or null
	 * @return bool whether the message has all its locks
	 */
	public function take(Requirement $required, Envelope $envelope, string $busy, Closure $acquire): bool
	{
		if ($required->dropIfHeld && RequeueCount::Contention->of($envelope) === 0) {
			return false;
		}
		$client = ($this->client)();
		try {
			$states = $this->inspect($client, $required, $envelope);
			$other = $states === null ? null : self::findOtherContended($client, $states, $busy);
			if ($other === null) {
				return false;
			}
			$pair = hash('xxh128', serialize(array_values(array_intersect($required->names, [$busy, $other]))));
			$turn = ClientFactory::withoutFences($client)->lock("redislock:turn:$pair", self::TOTAL_WAIT);
			if ($turn->acquire() === null) {
				return false;
			}
		} catch (FailureException) {
			// The message is requeued, as it would be after an outage too.
			return false;
		}
		// A lock that is not renewed in the background must still have time left for the handler.
		$limit = Capabilities::renews() && $required->renewFor > 0.0 ? INF : $required->ttl / 2;
		$stillBusy = $acquire(self::WAIT, hrtime(true) / 1e9 + min(self::TOTAL_WAIT, $limit));
		if ($stillBusy !== null) {
			unset($this->slowHolders[$stillBusy]);
			$this->slowHolders[$stillBusy] = $states[$stillBusy]['fence'];
			$this->slowHolders = array_slice($this->slowHolders, -self::MAX_HOLDERS, preserve_keys: true);
		}
		try {
			$turn->release();
		} catch (FailureException) {
			// It expires within seconds.
		}
		return $stillBusy === null;
	}

	/** @return array<array<string, mixed>>|null the state of each lock, by name. null: the message must not wait */
	private function inspect(LockProvider $client, Requirement $required, Envelope $envelope): ?array
	{
		$states = [];
		foreach ($required->names as $name) {
			$state = $client->inspect(LockName::fit($name), details: true);
			$isSlow = $state['held'] && array_key_exists($name, $this->slowHolders)
				&& $this->slowHolders[$name] === $state['fence'];
			// A message that waits for its own earlier delivery would run a second time.
			if ($isSlow || MessageLabel::matches($envelope, Holder::of($state)->label ?? '')) {
				return null;
			}
			$states[$name] = $state;
		}
		return $states;
	}

	/**
	 * Finds a further lock that has another holder than the busy one, or that has recently refused a message.
	 *
	 * @param array<array<string, mixed>> $states
	 */
	private static function findOtherContended(LockProvider $client, array $states, string $busy): ?string
	{
		// Waker only sets this flag for a doctrine:// transport. The next delivery needs it if it meets another lock.
		$flag = new ParkedFlag($client, ParkingSerializer::tag($busy));
		if (!$flag->isSet()) {
			$flag->setFor(self::CONTENDED_FOR);
		}
		$holder = Holder::of($states[$busy]);
		unset($states[$busy]);
		foreach ($states as $name => $state) {
			// One holder releases all its locks together.
			$isContended = $state['held']
				? $holder === null || $holder != Holder::of($state)
				: (new ParkedFlag($client, ParkingSerializer::tag("$name")))->isSet();
			if ($isContended) {
				return "$name";
			}
		}
		return null;
	}
}
