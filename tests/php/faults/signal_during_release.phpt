--TEST--
A signal handler that throws during release() or downgrade() does not leave an object that counts on its old lock
--EXTENSIONS--
redislock
pcntl
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$direct = $server->client(prefix(), timeout: 60.0);
$proxy = FaultProxy::before($server);
// Redis must know the script, or the first reply would be NOSCRIPT.
$direct->lock('other')->synchronized(fn (int $fence, RedisLock $lock) => $lock->downgrade());

foreach (['release', 'synchronized', 'downgrade'] as $call) {
	$proxy->onReply($call === 'downgrade' ? 'script' : 'release', 'hold');
	$worker = new Worker(<<<'PHP'
		[$dsn, $call] = $argument;
		pcntl_async_signals(true);
		pcntl_signal(SIGUSR1, fn () => throw new DomainException());
		$lock = (new RedisLock\Client($dsn, prefix(), timeout: 60.0))->lock($call, 600.0);
		try {
			if ($call === 'synchronized') {
				$lock->synchronized(fn () => null);
			} elseif ($lock->acquire() !== null) {
				$lock->$call();
			}
			tell('the handler did not run');
		} catch (DomainException) {
			tell($call === 'downgrade' ? $lock->release() && $lock->isHeld() : $lock->isHeld());
		}
		hear();
		PHP, [$proxy->dsn(), $call]);
	$proxy->waitHeld(1);
	$worker->signal('USR1');
	$proxy->release();
	same([false, false], [$worker->hear(), $direct->inspect($call)['held']], "$call: neither side has the lock");
	$worker->end();
}
done();
--EXPECT--
3 checks passed
