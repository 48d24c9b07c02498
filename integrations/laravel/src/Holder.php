<?php
declare(strict_types=1);

namespace RedisLock\Laravel;

use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Queue\Jobs\Job;
use RedisLock\FailureException;
use RedisLock\LockProvider;
use RedisLock\MutexFactory;

/**
 * Records and describes who holds a lock. Version 1.0.0 of the extension, which has no LockProvider, does neither.
 *
 * @internal
 */
final class Holder
{
	/** The job's class, and the id that failed_jobs and queue:retry use. */
	public static function labelOf(object $job): string
	{
		$queued = $job->job ?? null;
		$payload = $queued instanceof Job && !$queued instanceof FakeJob ? $queued->payload() : [];
		// A label is cut to 200 bytes, and mayBe() needs the id.
		$class = mb_strcut((string) ($payload['displayName'] ?? get_debug_type($job)), 0, 163);
		return rtrim("$class " . ($payload['uuid'] ?? ''));
	}

	/** Whether a result of find() may be an earlier delivery of this job, which has not finished. */
	public static function mayBe(object $job, string $holder): bool
	{
		$queued = $job->job ?? null;
		$isReal = $queued instanceof Job && $queued instanceof JobContract && !$queued instanceof FakeJob;
		return $isReal && (str_contains($holder, " {$queued->uuid()} (")
			? !str_contains($holder, ', finished: ')
			: $queued->attempts() > 1 && ($holder === 'unknown' || str_ends_with($holder, ' more')));
	}

	/** @return array{label?: string|null} to unpack into lock() or semaphore() */
	public static function argument(MutexFactory $client, ?string $label): array
	{
		return $client instanceof LockProvider ? ['label' => $label] : [];
	}

	/** @return array<string, mixed> */
	public static function inspect(MutexFactory $client, string $name): array
	{
		return $client instanceof LockProvider ? $client->inspect($name, details: true) : $client->inspect($name);
	}

	/** For a log line, which is not worth failing a job for. */
	public static function find(MutexFactory $client, string $name): string
	{
		try {
			return self::describe(self::inspect($client, $name)) ?? 'unknown';
		} catch (FailureException) {
			return 'unknown';
		}
	}

	/** @param array<string, mixed> $lock from inspect() */
	public static function describe(array $lock): ?string
	{
		$holders = $lock['holders'] ?? [$lock];
		$details = $holders[0]['details'] ?? null;
		return $details === null ? null : ltrim(sprintf(
			'%s (pid %d on %s, since %s%s)%s',
			$details['label'],
			$details['pid'],
			$details['host'],
			gmdate('Y-m-d\TH:i:s\Z', (int) $details['since']),
			$holders[0]['minHold'] ? ', finished: minimum hold' : '',
			count($holders) > 1 ? ' and ' . (count($holders) - 1) . ' more' : '',
		));
	}
}
