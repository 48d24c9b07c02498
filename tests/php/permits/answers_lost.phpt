--TEST--
Lost answers, late sends and repeats: a permit is never lost by them, never taken twice, and never given to two
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$redis = $server->connect();
$proxy = FaultProxy::before($server);
$client = $proxy->client(timeout: 0.6);
$direct = $server->client(prefix());
$holders = fn (string $name = 'job') => $redis->must('ZCARD', side_key(lock_key($name), 'holders'));
/** The scripts for permits are new to the proxy: it calls them so. */
$lose = fn (string $do) => $do === 'cut' ? $proxy->onReply('script', 'cut') : $proxy->onCommand('script', 'hold');

// Every script is known to the server first: the text would be sent a second time.
$permit = $client->semaphore('job', 2, 60.0);
$reader = $client->lock('shared', 60.0);
$permit->acquire() && $permit->renew() && $permit->release();
$reader->acquireRead() && $reader->upgrade() && $reader->downgrade() && $reader->release();

foreach (['cut', 'hold'] as $do) {
	$lose($do);
	$fence = $permit->acquire();
	check($fence > 0, "$do: acquire() is sent again");
	$proxy->release();
	$proxy->waitQuiet();
	same(1, $holders(), "$do: and has one permit");
	$lose($do);
	same(true, $permit->renew(90.0), "$do: renew() is sent again");
	$proxy->release();
	$token = $permit->detach();
	$lose($do);
	check($permit->attach($token) > $fence, "$do: attach() is sent again");
	$proxy->release();
	$proxy->waitQuiet();
	same([1, true], [$holders(), $permit->renew()], "$do: and has not lost it");
	$lose($do);
	try {
		same([true, 'hold'], [$permit->release(), $do], 'held: it had not been run');
	} catch (RedisLock\UncertainException) {
		same('cut', $do, 'cut: nobody knows who gave it back');
	}
	$proxy->release();
	$proxy->waitQuiet();
	same([0, 0], [$holders(), $redis->must('EXISTS', lock_key('job'))], "$do: it is given back");

	// From shared to exclusive and back. A late send must not undo what was done since.
	$reader->acquireRead();
	$lose($do);
	$fence = $reader->upgrade();
	check($fence > 0, "$do: upgrade() is sent again");
	same(null, $direct->lock('shared')->acquireRead(), "$do: and is exclusive");
	$lose($do);
	check($reader->downgrade() > $fence, "$do: downgrade() is sent again");
	check($reader->upgrade() > $fence, "$do: and the other way");
	$proxy->release();
	$proxy->waitQuiet();
	same(null, $direct->lock('shared')->acquireRead(), "$do: what comes late does not open it");
	same(true, $reader->release(), "$do: given back");
	same(0, $redis->must('EXISTS', lock_key('shared')), "$do: it is free");
}

// No answer at all: nobody knows what it is now. It is given back all the same.
foreach (['upgrade', 'downgrade'] as $method) {
	$method === 'upgrade' ? $reader->acquireRead() : $reader->acquire();
	$proxy->onReply('script', 'cut', times: 0);
	throws(RedisLock\UncertainException::class, fn () => $reader->$method(), "$method() without an answer");
	$proxy->clear();
	same([true, true, true], [$reader->isHeld(), $reader->renew(), $reader->release()], "$method(): still ours");
	same(0, $redis->must('EXISTS', lock_key('shared')), "$method(): given back");
}
$proxy->onReply('script', 'cut', times: 0);
throws(RedisLock\UncertainException::class, fn () => $permit->acquire(), 'acquire() without an answer');
$proxy->clear();
unset($permit);
wait_until(fn () => $holders() === 0, 'the object gives back what it may have');

// Somebody waits for what a lost answer has taken.
$one = $direct->semaphore('job', 1, 60.0);
$one->acquire();
$worker = new Worker(<<<'PHP'
	$permit = (new RedisLock\Client($argument, prefix(), timeout: 30.0))->semaphore('job', 1, 60.0);
	tell($permit->acquire(30.0));
	tell($permit->release());
	PHP, $proxy->dsn());
wait_until(fn () => (int) $redis->info('clients')['blocked_clients'] === 1, 'it waits');
$proxy->onReply('script', 'cut');
same(true, $one->release(), 'given back');
check($worker->hear() > $one->fence(), 'the answer to its turn is lost, and it has it');
same(true, $worker->hear(), 'once');
same(0, $holders(), 'nothing is left');
done();
?>
--EXPECT--
39 checks passed
