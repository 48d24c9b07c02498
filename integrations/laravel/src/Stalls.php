<?php

declare(strict_types=1);

namespace RedisLock\Laravel;

use Closure;
use RedisLock\FailureException;
use RedisLock\MutexFactory;
use RedisLock\Worker\Patience;
use RedisLock\Worker\Retry;

/** @internal Delegates until its callers use Retry. */
final class Stalls
{
	/** The extension's default timeout: a call has stalled for at least this long when it fails. */
	private const TIMEOUT = 1.0;

	private readonly Retry $retry;

	public function __construct(private readonly LockConnection|Store $source, bool $afterWork = false)
	{
		$this->retry = new Retry(fn (): Patience => $this->patience($afterWork));
	}

	public function call(Closure $call): mixed
	{
		return $this->retry->call($call);
	}

	public function retry(FailureException $failure, Closure $call): mixed
	{
		return $this->retry->resume($failure, $call);
	}

	public function acquire(Closure $acquire, float $wait): ?int
	{
		return $this->retry->acquire($acquire, $wait);
	}

	public function release(MutexFactory $client, string $name, string $token): bool
	{
		return $this->retry->release(static fn (): bool => $client->release($name, $token));
	}

	public function forceRelease(MutexFactory $client, string $name): void
	{
		$this->retry->forceRelease($client, $name);
	}

	private function patience(bool $afterWork): Patience
	{
		$seconds = $this->source->stallTimeout();
		$patience = new Patience($seconds - self::TIMEOUT, $seconds - self::TIMEOUT);
		if (!$afterWork) {
			return $patience;
		}
		// A worker kills itself at its alarm, and the finished job would run again. Only cancelling an alarm tells its time.
		$alarm = function_exists('pcntl_alarm') ? pcntl_alarm(0) : 0;
		if ($alarm === 0) {
			return $patience->afterWork();
		}
		pcntl_alarm($alarm);
		// A try takes two timeouts. In a stall, leave time for this release and two more. With a timeout of the user's
		// own, a single try may take all that is left.
		$try = 2 * self::TIMEOUT;
		return $patience->afterWork()->atMost($seconds > 0 ? $alarm - 3 * $try : 0.0, $alarm - $try);
	}
}
