<?php
/* A lock that a renewal has copied to a node, and that needs this copy for its majority. */
declare(strict_types=1);

/** @return array{RedisLock\Client, list<RespConnection>} */
function quorum(string $sockets): array
{
	$dsns = array_map(fn ($socket) => "unix://$socket", explode(',', $sockets));
	return [new RedisLock\Client($dsns, 'test:'), array_map(fn ($dsn) => new RespConnection($dsn), $dsns)];
}

function tokens(array $nodes): array
{
	return array_map(fn ($node) => $node->must('GET', 'test:held'), $nodes);
}

function forget(RespConnection $node): void
{
	$node->must('DEL', 'test:held', side_key('test:held', 'fence'), side_key('test:held', 'details'));
}

function write(string $sockets): array
{
	[$client, $nodes] = quorum($sockets);
	$client->initializeQuorum();
	$lock = $client->lock('held', 100.0, label: 'import');
	$fence = $lock->acquire();
	$isOnAll = fn () => $lock->renew() && tokens($nodes) === array_fill(0, 3, $lock->token());
	wait_until($isOnAll, 'every node has the lock', every: 0.01);
	forget($nodes[2]);
	wait_until($isOnAll, 'the lock is copied', every: 0.01);
	$token = $lock->detach();
	forget($nodes[0]);
	return [$fence, $token];
}

function read(string $sockets, array $written): void
{
	[$fence, $token] = $written;
	[$client, $nodes] = quorum($sockets);
	same([$token, $token], array_slice(tokens($nodes), 1), 'a grant and a copy make the majority');
	same('import', $client->inspect('held', details: true)['details']['label'], 'its details');
	$lock = $client->lock('held', 100.0);
	same(null, $lock->acquire(), 'it excludes others');
	check($lock->attach($token) > $fence && $lock->renew() && $lock->release(), 'it is taken over');
	wait_until(fn () => !in_array($token, tokens($nodes), true), 'the release reaches the copy');
	check($lock->acquire(10.0) > $fence, 'the next holder has a larger fence');
}
