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
 * Keeps a message with a list from starving. Two locks that each have a backlog may never be free at once. The worker
 * then takes the locks in order, and keeps each lock while it waits for the next. One such attempt is called a turn.
 *
 * A turn blocks the worker and the locks that it has already taken, so three rules limit turns. A message with only one
 * contended lock is requeued without a turn. Only one worker at a time waits for each pair of locks. No worker waits
 * twice for the same holder, because that holder may be dead.
 *
 * @internal
 */
final class Turns
{
	/** The limit of a turn, in seconds. It is below the 30 seconds after which SQS redelivers a message by default. */
	private const LONGEST_TURN = 20.0;

	/**
	 * Seconds for which a lock counts as contended after a refusal. This time covers the longest default delay of a
	 * requeue.
	 */
	private const CONTENDED_FOR = 32.0;

	private const MAX_HOLDERS = 100;

	/** @var array<array-key, mixed> by lock: the fencing token of a holder that has outlasted a turn, oldest first */
	private array $slowHolders = [];

	/** @param Closure(): LockProvider $client */
	public function __construct(private readonly Closure $client)
	{
	}

	/**
	 * Takes a turn if the message needs one. Call it when a worker's message has found a lock busy, and holds no lock.
	 *
	 * @param Closure(float, float): ?string $acquire takes the locks in their order. Its arguments are the seconds to
	 *        wait for each lock, and for all locks together. It returns the name of a lock that has stayed busy, or
	 *        null
	 * @return bool whether the message has all its locks
	 */
	public function take(Requirement $required, Envelope $envelope, string $busy, Closure $acquire): bool
	{
		$requeues = RequeueCount::Contention->of($envelope);
		if ($required->dropIfHeld && $requeues === 0) {
			return false;
		}
		// Wait two seconds at first. Double the wait from the third requeue on, so that it outlasts slow holders.
		$wait = 2.0 ** max(1, min($requeues - 1, 5));
		// Wait for at most half the TTL if the locks are not renewed in the background, so that the handler still has
		// time.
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
			// Give up the turn, so that the message is requeued as after any other failure of Redis.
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
			// Ignore the failure, because the turn's lock expires within seconds.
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
			// Skip a long wait if the holder has already had the lock for longer than that wait, because the holder may
			// be dead.
			$isSlow = $hasOutlastedTurn || ($wait > 2.0 && time() - ($holder->since ?? time()) > $wait);
			// Never wait for an earlier delivery of the same message, because the message would then run a second time.
			if ($isSlow || MessageLabel::matches($envelope, $holder->label ?? '')) {
				return null;
			}
			$states[$name] = $state;
		}
		return $states;
	}

	/**
	 * Finds a second contended lock. Either its holder differs from the busy lock's holder, or a message has recently
	 * found that lock busy.
	 *
	 * @param array<array<string, mixed>> $states
	 */
	private static function findOtherContended(LockProvider $client, array $states, string $busy): ?string
	{
		// Mark the busy lock as contended, so that a later delivery knows this even if the lock is free at that moment.
		// Waker sets the same flag, but only for a doctrine:// transport.
		$flag = new SnoozedFlag($client, SnoozingSerializer::tag($busy));
		if (!$flag->isSet()) {
			$flag->setFor(self::CONTENDED_FOR);
		}
		$holder = Holder::of($states[$busy]);
		unset($states[$busy]);
		foreach ($states as $name => $state) {
			// Do not count a lock that has the same holder as the busy lock, because a holder releases its locks
			// together.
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
