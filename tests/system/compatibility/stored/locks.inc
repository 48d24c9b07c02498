<?php
/* Held locks, permits and fences in Redis. */
declare(strict_types=1);

function write(string $socket): array
{
	$client = new RedisLock\Client("unix://$socket");
	$written = ['held' => []];
	foreach (['plain', '{tag}name', 'odd}{', "bytes\0\xff"] as $name) {
		$lock = $client->lock($name, 600.0);
		$written['held'][] = [bin2hex($name), $lock->acquire(), $lock->detach()];
	}
	// An attach() leaves a record beside the lock.
	$client->lock('attached', 600.0, false)->acquire(token: 'chosen');
	$heir = $client->lock('attached', 600.0);
	$written['held'][] = [bin2hex('attached'), $heir->attach('chosen'), $heir->detach()];
	// Fences follow the server's clock. Only one that is ahead of it shows that the stored fence is read.
	$client->lock('free')->synchronized(fn () => null);
	$redis = new RespConnection("unix://$socket");
	$written['free'] = $redis->must('INCRBY', $redis->must('KEYS', '*free*fence')[0], 10 ** 12);
	if (method_exists($client, 'semaphore')) {
		$permits = $client->semaphore('permits', 3, 600.0, 2);
		$written['permits'] = [$permits->acquire(), $permits->detach()];
		$reader = $client->lock('shared', 600.0);
		$written['shared'] = [$reader->acquireRead(), $reader->detach()];
	}
	return $written;
}

function read(string $socket, array $written): void
{
	$client = new RedisLock\Client("unix://$socket");
	foreach ($written['held'] as [$name, $fence, $token]) {
		$lock = $client->lock(hex2bin($name), 600.0);
		$seen = $client->inspect($lock->name);
		same([true, $token, $fence], [$seen['held'], $seen['token'], $seen['fence']], "$name is as it was left");
		between(1.0, 600.0, $seen['remaining'], "$name has its lease");
		same(null, $lock->acquire(), "$name excludes others");
		check($lock->attach($token) > $fence && $lock->renew() && $lock->release(), "$name is taken over");
	}
	check(acquire_briefly($client->lock('free')) > $written['free'], 'the next fence follows the stored one');
	if (isset($written['permits'])) {
		[$fence, $token] = $written['permits'];
		$permits = $client->semaphore('permits', 3, 600.0, 2);
		same(null, $permits->acquire(), 'two permits are in use');
		check(acquire_briefly($client->semaphore('permits', 3)) > $fence, 'the third is free');
		check($permits->attach($token) > $fence && $permits->release(), 'the permits are taken over');

		[$fence, $token] = $written['shared'];
		$lock = $client->lock('shared', 600.0);
		same(null, $lock->acquire(), 'the reader excludes a writer');
		check($lock->acquireRead() > $fence, 'but not a reader');
		same(null, $lock->upgrade(), 'who cannot upgrade');
		$reader = $client->lock('shared', 600.0);
		check($reader->attach($token) > $fence && $reader->release(), 'its token releases it');
		check($lock->upgrade() > $fence, 'and the other reader can upgrade');
	}
}
