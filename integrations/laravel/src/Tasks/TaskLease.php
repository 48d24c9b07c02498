<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tasks;

use Illuminate\Support\Facades\Log;
use InvalidArgumentException;
use RedisLock\Laravel\Extension;

/**
 * The setting redislock.task_lease.
 *
 * @internal
 */
final class TaskLease
{
	/** @var array<string, true> */
	private array $warned = [];

	public static function isOn(): bool
	{
		return !in_array(config('redislock.task_lease'), [null, '', false, 0, 0.0, '0'], true);
	}

	/** @return float|null the self-renewing lease; null: take the lock for its whole expiry */
	public function seconds(): ?float
	{
		$seconds = config('redislock.task_lease');
		if (!is_numeric($seconds) || !($seconds >= 1 && $seconds <= Extension::MAX_TTL)) {
			throw new InvalidArgumentException(sprintf(
				'The setting redislock.task_lease must be null or 1 to %d seconds, not %s',
				Extension::MAX_TTL,
				json_encode($seconds, JSON_PARTIAL_OUTPUT_ON_ERROR),
			));
		}
		if (!extension_loaded('redislock')) {
			$this->warn('the polyfill cannot renew in the background');
			return null;
		}
		if (config('redislock.login') !== null) {
			// These tasks have no checkpoints at which to fetch a new password.
			$this->warn('renewal could stop when the password from redislock.login expires');
			return null;
		}
		return (float) $seconds;
	}

	public static function logLoss(string $lock, string $task): void
	{
		Log::warning('A task lost its lock, so another run may have overlapped it', ['lock' => $lock, 'task' => $task]);
	}

	public function warn(string $reason): void
	{
		if (!isset($this->warned[$reason])) {
			$this->warned[$reason] = true;
			Log::warning("redislock.task_lease is ignored, so a killed task keeps its lock until it expires: $reason");
		}
	}
}
