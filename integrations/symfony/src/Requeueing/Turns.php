<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Closure;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Holder;
use RedisLock\Common\Support\SnoozedFlag;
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
	/** Seconds. It is below the half minute after which SQS delivers a message again by default. */
	private const LONGEST_TURN = 20.0;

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
	 * @param Closure(float, float): ?string $acquire takes the locks in their order. It gets the seconds to wait for
	 *        each, and for all. It returns the name of a lock that has stayed busy, or null
	 * @return bool whether the message has all its locks
	 */
	public function take(Requirement $required, Envelope $envelope, string $busy, Closure $acquire): bool
	{
		$requeues = RequeueCount::Contention->of($envelope);
		if ($required->dropIfHeld && $requeues === 0) {
			return false;
		}
		// The wait begins at two seconds. From the third requeue, it doubles until it outlasts the holders.
		$wait = 2.0 ** max(1, min($requeues - 1, 5));
		// A lock that is not renewed in the background must still have time left for the handler.
		$limit = Capabilities::renews() && $required->renewFor > 0.0 ? INF : $required->ttl / 2;
		$total = min(3 * $wait, self::LONGEST_TURN, $limit);
		$wait = min($wait, $total);
		$client = ($this->client)();
		try {
			$states = $this->inspect($client, $required, $envelope, $wait);
			$other = $states === null ? null : self::findOtherContended($client, $states, $busy);
			if ($other === null) {
				return false;
			}
			$pair = hash('xxh128', serialize(array_values(array_intersect($required->names, [$busy, $other]))));
			$turn = ClientFactory::withoutFences($client)->lock("redislock:turn:$pair", max($total, 1.0));
			if ($turn->acquire() === null) {
				return false;
			}
		} catch (FailureException) {
			// The message is requeued, as it would be after an outage too.
			return false;
		}
		$stillBusy = $acquire($wait, $total);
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
	private function inspect(LockProvider $client, Requirement $required, Envelope $envelope, float $wait): ?array
	{
		$states = [];
		foreach ($required->names as $name) {
			$state = $client->inspect(LockName::fit($name), details: true);
			$holder = Holder::of($state);
			$hasOutlastedTurn = $state['held'] && array_key_exists($name, $this->slowHolders)
				&& $this->slowHolders[$name] === $state['fence'];
			// Give no long wait to a holder that is already older than that wait, because it may be dead.
			$isSlow = $hasOutlastedTurn || ($wait > 2.0 && time() - ($holder->since ?? time()) > $wait);
			// A message that waits for its own earlier delivery would run a second time.
			if ($isSlow || MessageLabel::matches($envelope, $holder->label ?? '')) {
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
		$flag = new SnoozedFlag($client, SnoozingSerializer::tag($busy));
		if (!$flag->isSet()) {
			$flag->setFor(self::CONTENDED_FOR);
		}
		$holder = Holder::of($states[$busy]);
		unset($states[$busy]);
		foreach ($states as $name => $state) {
			// One holder releases all its locks together.
			$isContended = $state['held']
				? $holder === null || !$holder->isSameAs(Holder::of($state))
				: (new SnoozedFlag($client, SnoozingSerializer::tag("$name")))->isSet();
			if ($isContended) {
				return "$name";
			}
		}
		return null;
	}
}
