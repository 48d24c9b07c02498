--TEST--
While a slot migrates for longer than a call may take, every kind of lock is renewed, released and waited for
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../include/process.inc';

$cluster = new Cluster(options: ['cluster-node-timeout' => '15000']);
$client = $cluster->client(timeout: 10.0);
$key = lock_key('{batch}');
$wait = <<<'PHP'
	$client = new RedisLock\Client($argument[0], prefix(), timeout: 0.5);
	tell(match ($argument[1]) {
		'lock' => acquire_briefly($client->lock('{batch}chosen'), 60.0),
		'reader' => (fn ($reader) => $reader->acquireRead(60.0))($client->lock('{batch}shared')),
		'permit' => acquire_briefly($client->semaphore('{batch}permits', 3), 60.0),
		'set' => acquire_briefly($client->locks(['{batch}a', '{batch}b']), 60.0),
	} !== null);
	PHP;
foreach (['before', 'after'] as $phase) {
	$holders = [
		'a chosen token' => $client->lock('{batch}chosen', 600.0),
		'a reader' => $client->lock('{batch}shared', 600.0),
		'a permit' => $client->semaphore('{batch}permits', 3, 600.0),
		'the last permit' => $client->semaphore('{batch}permits', 3, 600.0),
		'a set' => $client->locks(['{batch}a', '{batch}b'], 600.0),
	];
	$holders['a chosen token']->acquire(60.0, token: 'worker');
	$holders['a reader']->acquireRead(60.0);
	array_map(fn (object $holder) => $holder->acquire(60.0), array_slice($holders, 2));
	$waiters = [];
	$meanwhile = function () use ($cluster, $holders, $phase, $wait, &$waiters): void {
		foreach (['lock', 'reader', 'permit', 'set'] as $kind) {
			$waiters[] = new Worker("ready(); $wait", [$cluster->dsn(), $kind]);
		}
		start_together($waiters);
		foreach ($holders as $kind => $holder) {
			same([true, true], [$holder->renew(), $holder->release()], "$phase the keys move: $kind");
		}
		foreach ($cluster->nodes as $node) {
			same([], $node->connect()->must('KEYS', lock_key('{batch}*[^e]')), 'only fences are left');
		}
		// More than the waiters' two timeouts.
		usleep(1_100_000);
	};
	$cluster->moveSlot($key, ...[$phase => $meanwhile]);
	same([true, true, true, true], array_map(fn (Worker $waiter) => $waiter->hear(), $waiters), 'waiters get through');
	array_map(fn (Worker $waiter) => $waiter->end(), $waiters);
}
done();
--EXPECT--
18 checks passed
