<?php

// What each worker does under a job's lock. A job is an array with its lock's name, its wait and its task.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Closure;
use RedisLock\Client;
use Throwable;

require __DIR__ . '/database/booking.php';

/** The whole job, for a worker without a framework. */
function run_job(Client $client, array $job): array
{
	$lock = $client->lock($job['name']);
	return answer(attempt(fn () => $lock->synchronized(fn () => perform($client, $job), $job['wait'])));
}

/** What the test hears after each job. The result is a string if the job has failed. */
function answer(mixed $result): array
{
	return ['pid' => getmypid(), 'result' => $result];
}

function has_lock(array $job): bool
{
	return $job['task'] !== 'without a lock';
}

function perform(Client $client, array $job): array
{
	$name = $job['name'];
	return match ($job['task']) {
		'nothing' => ['at' => hrtime(true)],
		'every kind' => [...take_every_kind($client, $name), 'renewed' => attempt(fn () => renew($client, $name))],
		'meet a fault' => meet_a_fault($client, $name),
	};
}

/** Holds a renewed lock, and waits for it long enough to open a second connection. */
function meet_a_fault(Client $client, string $name): array
{
	$held = $client->lock("$name:held", 0.9, renewFor: 60.0);
	attempt(fn () => $held->acquire());
	attempt(fn () => ($rival = $client->lock("$name:held"))->acquire(1.5));
	return take_every_kind($client, $name);
}

function take_every_kind(Client $client, string $name): array
{
	$taken = fn () => true;
	return [
		'a semaphore' => attempt(fn () => $client->semaphore("$name:permits", 2)->synchronized($taken)),
		'a shared lock' => attempt(fn () => $client->lock("$name:shared")->synchronizedRead($taken)),
		'a lock set' => attempt(fn () => $client->locks(["$name:a", "$name:b"])->synchronized($taken)),
	];
}

/** Whether a lock is renewed, and names its holder. */
function renew(Client $client, string $name): bool
{
	$lock = $client->lock("$name:renewed", 2.0, renewFor: 60.0);
	$lock->acquire();
	if (extension_loaded('redislock')) {
		do {
			$before = $lock->remaining();
			usleep(20_000);
		} while ($lock->isHeld() && $lock->remaining() < $before);
	} elseif (!$lock->renew()) {
		return false;
	}
	$holder = $client->inspect($lock->name, details: true)['details']['pid'] ?? null;
	return $holder === getmypid() && $lock->isHeld() && $lock->release();
}

function attempt(Closure $call): mixed
{
	try {
		return $call();
	} catch (Throwable $thrown) {
		return describe($thrown);
	}
}

function describe(Throwable $thrown): string
{
	$cause = $thrown->getPrevious() === null ? '' : ', after ' . describe($thrown->getPrevious());
	return $thrown::class . ': ' . $thrown->getMessage() . $cause;
}
