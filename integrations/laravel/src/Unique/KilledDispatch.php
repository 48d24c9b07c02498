<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

use Illuminate\Bus\Dispatcher;
use Illuminate\Bus\UniqueLock;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Support\Str;
use RedisLock\Client;
use RedisLock\Common\Retry\Retry;
use RedisLock\Laravel\Queue\QueuedJobs;
use RedisLock\Laravel\Support\CallStack;
use RedisLock\Laravel\Writes\CallbackWatcher;
use ReflectionMethod;

use function Illuminate\Support\enum_value;

/**
 * Frees the lock of a unique job whose worker was killed between its dispatch in a once() callback and the commit.
 *
 * The lock's label names the ID and the attempt. A callback only runs if no other attempt at its ID is running or has
 * committed, so the lock of such an attempt is left over, unless the job has reached a queue outside the transaction.
 *
 * @internal
 */
final class KilledDispatch
{
	/** Returns the label for a lock that is about to be acquired, or null if it needs none. */
	public static function label(string $fullName): ?string
	{
		return self::followUp($fullName) === null ? null : CallbackWatcher::currentAttempt();
	}

	/**
	 * Call it when a unique job's lock was refused.
	 *
	 * @param string $fullName as Laravel has it. $name is shorter if the extension allows no more
	 * @return bool whether the lock was left over, and is free now
	 */
	public static function release(Client $client, Retry $retry, string $name, string $fullName): bool
	{
		$job = self::followUp($fullName);
		if ($job === null) {
			return false;
		}
		$attempt = (string) CallbackWatcher::currentAttempt();
		$state = $retry->call(static fn (): array => $client->inspect($name, details: true));
		$label = $state['details']['label'] ?? '';
		if ($label === $attempt || Str::beforeLast($label, ' ') !== Str::beforeLast($attempt, ' ')) {
			return false;
		}
		$owner = (string) $state['token'];
		return self::isQueued($job, $owner) === false && $retry->releaseToken($client, $name, $owner);
	}

	/** @return bool|null null: unknown, as for a job that chooses its queue in its own queue() method */
	private static function isQueued(object $job, string $owner): ?bool
	{
		if (method_exists($job, 'queue')) {
			return null;
		}
		$connection = app('queue')->connection(self::destination($job, 'Connection'));
		return QueuedJobs::has($connection, self::destination($job, 'Queue'), $owner);
	}

	/** @param 'Connection'|'Queue' $what */
	private static function destination(object $job, string $what): ?string
	{
		$bus = app(Dispatcher::class);
		$property = strtolower($what);
		$route = "resolve{$what}FromQueueRoute";
		if (!method_exists($bus, $route)) {
			return enum_value($job->$property ?? null);
		}
		// Laravel 13 also has attributes and routes for this.
		$ask = static fn (string $method, mixed ...$more) =>
			(new ReflectionMethod($bus, $method))->invoke($bus, $job, ...$more);
		return enum_value($ask('getAttributeValue', "Illuminate\\Queue\\Attributes\\$what", $property) ?? $ask($route));
	}

	/** Returns the job for which Laravel is acquiring this lock, if a once() callback is dispatching it. */
	private static function followUp(string $fullName): ?object
	{
		if (!str_starts_with($fullName, UniqueJobs::PREFIX) || !CallbackWatcher::isAnyRunning()) {
			return null;
		}
		$job = CallStack::dispatchedJob();
		return $job instanceof ShouldBeUnique && UniqueLock::getKey($job) === $fullName ? $job : null;
	}
}
