<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tasks;

use RedisLock;
use RedisLock\Client;
use RedisLock\RedisLockException;
use RuntimeException;
use Throwable;

/**
 * The program of a Sidecar. It runs without Laravel and without an autoloader.
 *
 * @internal
 */
final class SidecarLoop
{
	public const READY = "renewing\n";

	private const POLL_MICROSECONDS = 100_000;

	private readonly Client $client;

	private readonly float $end;

	private float $due = 0.0;

	/**
	 * @param array{string|list<string>, string, ?float, ?float} $client the arguments of Client
	 * @param array{label?: string} $options more arguments of Client::lock()
	 */
	private function __construct(
		array $client,
		private readonly string $name,
		private readonly string $token,
		private readonly float $lease,
		float $renewFor,
		array $options,
	) {
		$this->client = new Client(...$client);
		$this->end = self::now() + $renewFor;
		// Records this process as the holder: the scheduler's process id would suggest that a living task is dead.
		$this->client->lock($name, $lease, false, ...$options)->attach($token);
	}

	public static function main(): void
	{
		try {
			if (!extension_loaded('redislock')) {
				throw new RuntimeException('the php.ini of ' . PHP_BINARY . ' does not load the extension');
			}
			$loop = new self(...unserialize((string) stream_get_contents(STDIN), ['allowed_classes' => false]));
			$file = fopen('php://fd/3', 'r+');
			if ($file === false || flock($file, LOCK_EX | LOCK_NB, $blocked) || !$blocked) {
				throw new RuntimeException('flock() does not work in the temporary directory');
			}
			if (!$loop->renew()) {
				throw new RuntimeException('the lock is no longer held');
			}
		} catch (Throwable $problem) {
			exit($problem->getMessage());
		}
		echo "\n" . self::READY;
		while (!flock($file, LOCK_EX | LOCK_NB) && $loop->renewIfDue()) {
			usleep(self::POLL_MICROSECONDS);
		}
	}

	/** @return bool false: the lock was released, was lost or has reached its expiry */
	private function renewIfDue(): bool
	{
		try {
			return self::now() < $this->due || $this->renew();
		} catch (RedisLockException) {
			// Redis may be back before the lease ends.
			return true;
		}
	}

	private function renew(): bool
	{
		$now = self::now();
		$lease = min($this->lease, $this->end - $now);
		$renewed = $lease >= RedisLock::MIN_TTL && $this->client->renew($this->name, $this->token, $lease);
		$this->due = $now + $this->lease / 3;
		return $renewed;
	}

	private static function now(): float
	{
		return hrtime(true) / 1e9;
	}
}
