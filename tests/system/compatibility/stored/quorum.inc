<?php
/* An initialized quorum with held locks. */
declare(strict_types=1);

function quorum(string $sockets): RedisLock\Client
{
	return new RedisLock\Client(array_map(fn ($socket) => "unix://$socket", explode(',', $sockets)));
}

function write(string $sockets): array
{
	quorum($sockets)->initializeQuorum();
	$written = [];
	foreach (['random token' => null, 'chosen token' => 'worker'] as $name => $token) {
		$lock = quorum($sockets)->lock($name, 60.0);
		$written[$name] = [$lock->acquire(token: $token), $lock->detach()];
	}
	return $written;
}

function read(string $sockets, array $written): void
{
	foreach ($written as $name => [$fence, $token]) {
		$lock = quorum($sockets)->lock($name, 100.0);
		same(null, $lock->acquire(), "$name: the lock excludes others");
		same(true, quorum($sockets)->renew($name, $token, 110.0), "$name: it is renewed by its token");
		check($lock->attach($token) > $fence && $lock->renew() && $lock->release(), "$name: it is taken over");
		check($lock->acquire(10.0) > $fence, "$name: the quorum needs no second initialization");
	}
}
