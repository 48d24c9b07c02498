<?php
/* Holder details and minimum holds of each kind of lock, which Redis has stored since 1.1.0. */
declare(strict_types=1);

const KINDS = ['lock', 'reader', 'permits'];

function lock_of(RedisLock\Client $client, string $kind, string $state, ?string $label = null): RedisLock\Mutex
{
	return $kind === 'permits'
		? $client->semaphore("$state $kind", 3, 600.0, 2, label: $label)
		: $client->lock("$state $kind", 600.0, label: $label);
}

/** What inspect() says of the only holder, without the values that change with time. */
function holder_of(RedisLock\Client $client, string $name): array
{
	$seen = $client->inspect($name, details: true);
	$holder = $seen['holders'][0] ?? $seen;
	return [
		'token' => $holder['token'],
		'minHold' => $holder['minHold'],
		'since' => sprintf('%.6f', $holder['details']['since']),
	] + array_intersect_key($holder['details'], array_flip(['host', 'pid', 'label']));
}

function write(string $socket): array
{
	$client = new RedisLock\Client("unix://$socket");
	$written = [];
	foreach (KINDS as $kind) {
		foreach (['running', 'finished'] as $state) {
			$lock = lock_of($client, $kind, $state, "a ~ label, ü");
			$fence = $kind === 'reader' ? $lock->acquireRead() : $lock->acquire();
			if ($state === 'running') {
				$lock->detach();
			} else {
				$lock->release(minHold: 1200.0);
			}
			$holder = holder_of($client, $lock->name);
			same([getmypid(), "a ~ label, ü"], [$holder['pid'], $holder['label']], "$lock->name has details");
			$written[$lock->name] = [$fence, $holder];
		}
	}
	return $written;
}

function read(string $socket, array $written): void
{
	$client = new RedisLock\Client("unix://$socket");
	foreach (KINDS as $kind) {
		$lock = lock_of($client, $kind, 'running', 'successor');
		[$fence, $holder] = $written[$lock->name];
		same($holder, holder_of($client, $lock->name), "$lock->name: the holder");
		check($lock->attach($holder['token']) > $fence && $lock->renew(), "$lock->name is taken over");
		same('successor', holder_of($client, $lock->name)['label'], "$lock->name: the details are replaced");

		$lock = lock_of($client, $kind, 'finished');
		[$fence, $holder] = $written[$lock->name];
		same($holder, holder_of($client, $lock->name), "$lock->name: the holder");
		between(601.0, 1200.0, $client->inspect($lock->name)['remaining'], "$lock->name: the rest of the hold");
		same(null, $lock->acquire(), "$lock->name: the hold excludes others");
		check($client->forceRelease($lock->name) && $lock->acquire() > $fence, "$lock->name: the hold can be ended");
	}
}
