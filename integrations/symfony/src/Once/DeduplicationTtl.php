<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use RedisLock\Symfony\Support\ClosureMiddleware;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\SharedLockInterface;
use Symfony\Component\Lock\Store\InMemoryStore;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;

/**
 * Asks Messenger which TTL it will give a deduplication lock, by running its middleware on an in-memory store. We
 * cannot compute the TTL, because only some versions add the message's delay, and a quorum would refuse a guess that is
 * too long.
 *
 * @internal
 */
final class DeduplicationTtl extends LockFactory
{
	private ?float $ttl = null;

	public static function of(DeduplicateStamp $stamp, ?DelayStamp $delay): ?float
	{
		if ($delay === null) {
			return $stamp->getTtl();
		}
		$recorder = new self(new InMemoryStore());
		$trial = new Envelope($recorder, [new DeduplicateStamp('trial', $stamp->getTtl()), $delay]);
		$rest = ClosureMiddleware::stack(static fn (Envelope $locked): Envelope => $locked);
		(new DeduplicateMiddleware($recorder))->handle($trial, $rest);
		return $recorder->ttl;
	}

	public function createLockFromKey(Key $key, ?float $ttl = 300.0, bool $autoRelease = true): SharedLockInterface
	{
		$this->ttl = $ttl;
		return parent::createLockFromKey($key, $ttl, $autoRelease);
	}
}
