<?php

/*
 * After a lost reply, attach() must not claim that nothing was sent. tests/php/faults/attach_again.phpt checks this
 * on phpredis, which throws an UncertainException here anyway. Only Predis shows whether Call remembers the lost reply.
 */
declare(strict_types=1);

require __DIR__ . '/proxy.inc';

$server = RedisServer::start();
$direct = $server->client(prefix(), timeout: 10.0);
$proxy = polyfill_proxy($server);
$first = $direct->lock('job', 600.0);
$first->acquire();

// The attach runs and loses its reply. Its repeat finds the lock gone, and then Redis cannot be reached.
$proxy->onReply('attach', 'cut');
$proxy->onCommand('attach', 'hold', skip: 1);
putenv('TEST_PHP_EXTRA_ARGS=' . getenv('TEST_PREDIS'));
$worker = new Worker(<<<'PHP'
	[$autoload, $dsn, $token] = $argument;
	require $autoload;
	try {
		tell((new RedisLock\Client($dsn, prefix(), timeout: 30.0))->lock('job')->attach($token));
	} catch (RedisLock\FailureException $failure) {
		tell($failure::class);
	}
	PHP, [__DIR__ . '/../vendor/autoload.php', $proxy->dsn(), $first->detach()]);
$proxy->waitHeld(1);
// While the worker is stopped, both the reply and the end of the connection arrive.
$worker->signal('STOP');
$direct->forceRelease('job');
$proxy->release();
$proxy->waitQuiet();
$proxy->deafen();
$proxy->hangUp();
$worker->signal('CONT');
same(RedisLock\UncertainException::class, $worker->hear(), 'it does not claim that nothing was sent');

// In any other call, a later answer settles what the lost command did, so the next failure is reported as it is.
$worker = new Worker(<<<'PHP'
	require $argument[0];
	$lock = (new RedisLock\Client($argument[1], prefix()))->lock('job');
	$call = new RedisLock\Polyfill\Call((fn () => $this->place)->call($lock));
	$call->persist(fn () => $call->lost > 0 ? 'answered' : throw new RedisLock\UncertainException('lost'));
	try {
		$call->persist(fn () => throw new RedisLock\ConnectionException('refused'));
	} catch (RedisLock\FailureException $failure) {
		tell($failure::class);
	}
	PHP, [__DIR__ . '/../vendor/autoload.php', $server->dsn()]);
same(RedisLock\ConnectionException::class, $worker->hear(), 'other calls do not stay uncertain');

// The frameworks wait out a timeout, but not a refusal.
$worker = new Worker(<<<'PHP'
	require $argument[0];
	$lock = (new RedisLock\Client($argument[1], prefix()))->lock('job');
	$lost = RedisLock\Polyfill\Exceptions::failure(new RedisLock\UncertainException('a:1: lost'), true);
	foreach ([new RedisLock\ConnectionException('a:1: down'), new RedisLock\ServerException('OOM')] as $last) {
		$call = new RedisLock\Polyfill\Call((fn () => $this->place)->call($lock));
		try {
			$call->persist(fn () => throw $call->lost > 0 ? $last : $lost);
		} catch (RedisLock\UncertainException $failure) {
			tell([$failure->getMessage(), $failure->timedOut]);
		}
	}
	PHP, [__DIR__ . '/../vendor/autoload.php', $server->dsn()]);
same(['a:1: lost', true], $worker->hear(), 'a repeat that cannot connect leaves the first failure');
same(['a:1: OOM', false], $worker->hear(), 'a refused repeat names the refusal');
done();
exit(Checks::$failed > 0 ? 1 : 0);
