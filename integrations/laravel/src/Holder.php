<?php
declare(strict_types=1);

namespace RedisLock\Laravel;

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

	/**
	 * Whether an earlier delivery of this job may have the lock, and has not finished.
	 *
	 * @param list<array<string, mixed>> $holders from all()
	 */
	public static function mayBe(object $job, array $holders): bool
	{
		$queued = $job->job ?? null;
		if (!$queued instanceof Job || $queued instanceof FakeJob) {
			return false;
		}
		foreach ($holders ?: [[]] as $holder) {
			$label = $holder['details']['label'] ?? null;
			$isSame = $label === null ? $queued->attempts() > 1 : str_ends_with($label, " {$queued->uuid()}");
			if ($isSame && empty($holder['minHold'])) {
				return true;
			}
		}
		return false;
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

	/** @return list<array<string, mixed>> none if Redis fails, because this is not worth failing a job for */
	public static function all(MutexFactory $client, string $name): array
	{
		try {
			$lock = self::inspect($client, $name);
			return $lock['holders'] ?? [$lock];
		} catch (FailureException) {
			return [];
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
