<?php
/* Threads whose locks renew themselves. Every fourth request loses its lock, and only that thread is told. */
declare(strict_types=1);

$name = 'kept ' . thread_number();
$request = request_number();
$loses = (thread_number() + $request) % 4 === 0;
$lock = new RedisLock($name, 0.5, renewFor: 3600.0);
$lock->acquire(5.0) > 0 || throw new Exception('not free');
$loses && (new RedisLock\Client())->forceRelease($name);
try {
	$lock->guard(function () use ($loses) {
		for ($end = hrtime(true) + ($loses ? 10e9 : 0.7e9); hrtime(true) < $end;);
	}, grace: 0.0);
	$loses && throw new Exception('not told');
	$lock->isHeld() || throw new Exception('not kept');
} catch (RedisLock\LostException $thrown) {
	$loses && str_contains(($thrown->getPrevious() ?? $thrown)->getMessage(), "\"$name\"") || throw $thrown;
}
reached();
match ($request % 3) {
	0 => exit(),
	1 => $lock->release(),
	2 => null,
};
