<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Once;

use Closure;
use Illuminate\Contracts\Queue\Job;
use RedisLock\Pdo\Writes\Claim;
use RedisLock\Pdo\Writes\Unfinished;
use RedisLock\Pdo\Writes\UnfinishedException;

/**
 * Fails a fenced job whose last once() has skipped a marked id. Only the last counts: a job that works in pages, and
 * releases itself in each callback, skips such ids on its way to the next page.
 *
 * @internal
 */
final class LastCall
{
	/** @var array<int, self> one for each running fenced job, by the object id of its claim */
	private static array $ofClaim = [];

	private ?UnfinishedException $failure = null;

	private function __construct(private readonly ?Job $job)
	{
	}

	/** @param Closure(): bool $isSettled as for Scope::run() */
	public static function checkAfter(Closure $job, Claim $claim, Closure $isSettled): mixed
	{
		$last = self::$ofClaim[spl_object_id($claim)] = new self(RunningJobs::innermost());
		try {
			$result = $job();
		} finally {
			unset(self::$ofClaim[spl_object_id($claim)]);
		}
		if ($last->failure !== null && !$isSettled()) {
			throw $last->failure;
		}
		return $result;
	}

	/**
	 * @param Unfinished|null $mark that of the id, if the call has skipped it
	 * @throws UnfinishedException at once if no middleware of ours sees the caller's end
	 */
	public static function record(?Claim $claim, string $id, ?Unfinished $mark): void
	{
		$last = $claim === null ? null : self::$ofClaim[spl_object_id($claim)] ?? null;
		// A synchronous follow-up job shares its sender's claim, but must not hide its sender's last call.
		if ($last !== null && $last->job === RunningJobs::innermost()) {
			$last->failure = $mark?->exception($id);
		} elseif ($mark !== null) {
			throw $mark->exception($id);
		}
	}
}
