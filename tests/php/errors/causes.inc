<?php
declare(strict_types=1);

require_once __DIR__ . '/../include/shared.inc';

/** One call of each kind that a client can begin with. */
function first_calls(RedisLock\Client $client, string $name, bool $permits = true): array
{
	return [
		'acquire' => fn () => $client->lock($name)->acquire(),
		'set' => fn () => $client->locks([$name])->acquire(),
		'renew' => fn () => $client->renew($name, 'token', 30.0),
		'release' => fn () => $client->release($name, 'token'),
		'inspect' => fn () => $client->inspect($name),
	] + (!$permits ? [] : [
		'read' => fn () => $client->lock($name)->acquireRead(),
		'semaphore' => fn () => $client->semaphore($name, 2)->acquire(),
	]);
}

function failure(bool $timedOut, callable $call, string $what, string ...$words): ?Throwable
{
	$failure = throws(RedisLock\FailureException::class, $call, $what, ...$words);
	same($timedOut, $failure?->timedOut, "$what: timedOut of \"{$failure?->getMessage()}\"");
	return $failure;
}

/** For a client with a short timeout, which a pause of this process can use up before the refusal is seen. */
function wait_for_refusal(callable $call, string $what): void
{
	$failure = wait_until(function () use ($call): ?Throwable {
		try {
			throw new LogicException('it returned ' . show($call()));
		} catch (RedisLock\FailureException $failure) {
			return $failure->timedOut ? null : $failure;
		}
	}, "$what is no timeout");
	check(preg_match('/refused|no sentinel/', $failure->getMessage()) === 1, $what, $failure);
}
