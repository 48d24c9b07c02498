--TEST--
A callback that leaves its work to a generator is refused, and one that returns a cursor is not
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php

namespace Doctrine\DBAL {
	class Result
	{
		public function iterateColumn(): \Generator
		{
			yield 7;
		}
	}
}

namespace {
	use RedisLock\RedisLockError;

	require __DIR__ . '/../include/process.inc';

	final class Export
	{
		public function rows(): Generator
		{
			yield 7;
		}
	}

	$client = client();
	($held = $client->lock('held', 600.0))->acquire();
	($heldSet = $client->locks(['held a', 'held b'], 600.0))->acquire();
	$calls = [
		'synchronized()' => $client->lock('a')->synchronized(...),
		'renewFor' => fn ($job) => $client->lock('a', renewFor: 600.0)->synchronized($job, grace: 0.0),
		'synchronizedRead()' => $client->lock('a')->synchronizedRead(...),
		'a semaphore' => $client->semaphore('a', 2)->synchronized(...),
		'a set' => $client->locks(['a', 'b'])->synchronized(...),
		'guard()' => $held->guard(...),
		'guard() of a set' => $heldSet->guard(...),
	];
	$generator = fn () => yield 7;
	$refused = [
		'a generator function' => $generator,
		'a returned generator' => fn () => (new Export())->rows(),
		'a generator that has begun' => fn () => [$rows = $generator(), $rows->current()][0],
	];
	foreach ($calls as $kind => $call) {
		foreach ($refused as $form => $job) {
			throws(RedisLockError::class, fn () => $call($job), "$kind: $form", 'generator', 'inside the callback');
		}
		same([false, true], [$client->inspect('a')['held'], $held->isHeld()], "$kind: the locks after the refusal");
		same([7], [...$call(fn () => new ArrayIterator([7]))], "$kind: an iterator");
		same([7], [...$call(fn () => (new Doctrine\DBAL\Result())->iterateColumn())], "$kind: a cursor");
		same(false, $call(fn () => [$rows = $generator(), [...$rows]][0])->valid(), "$kind: a finished generator");
	}

	throws(RedisLockError::class, fn () => $client->lock('a')->synchronized($generator, minHold: 60.0), 'minHold');
	same(false, $client->inspect('a')['held'], 'work that has not run starts no minimum hold time');
	done();
}
--EXPECT--
51 checks passed
