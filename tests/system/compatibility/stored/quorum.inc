<?php
/* An initialized quorum with a held lock. */
declare(strict_types=1);

function quorum(string $sockets): RedisLock\Client
{
	return new RedisLock\Client(array_map(fn ($socket) => "unix://$socket", explode(',', $sockets)));
}

function write(string $sockets): array
{
	quorum($sockets)->initializeQuorum();
	$lock = quorum($sockets)->lock('held', 60.0);
	return [$lock->acquire(), $lock->detach()];
}

function read(string $sockets, array $written): void
{
	[$fence, $token] = $written;
	$lock = quorum($sockets)->lock('held', 60.0);
	same(null, $lock->acquire(), 'the lock excludes others');
	check($lock->attach($token) > $fence && $lock->renew() && $lock->release(), 'it is taken over');
	check($lock->acquire(10.0) > $fence, 'the quorum needs no second initialization');
}
