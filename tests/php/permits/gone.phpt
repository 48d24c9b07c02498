--TEST--
Who is killed or stopped, inside or in the line, keeps nobody waiting longer than its lease and a second
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/permits.inc';
require __DIR__ . '/../include/timed.inc';

$queue = new Queue();
$client = $queue->server->client(prefix());
/** Somebody waits from now on, and the time until it is in. */
$served = function (string $who, string $wants, float $until, string $what) use ($queue): Worker {
	$worker = permit_worker($queue, $who, $wants);
	$until = max($until, microtime(true));
	$fence = $worker->hear();
	check($fence > 0, "$what: $who is in");
	lasts(-0.6, 1.5, microtime(true) - $until, "$what: within a second after");
	return $worker;
};

// Inside: a semaphore's permit, a reader for a writer, a writer for a reader.
foreach (['1/2' => '1/2', 'read' => 'write', 'write' => 'read'] as $wants => $next) {
	$holds = [];
	foreach (['KILL', 'STOP'] as $signal) {
		$dead = permit_worker($queue, "$signal-$wants", $wants, ttl: 0.6);
		check($dead->hear() > 0, "$wants is in");
		$until = microtime(true) + 0.6;
		if ($wants === '1/2') {
			// The other permit is taken, and stays so.
			$holds[] = $other = $client->semaphore('job', 2, 60.0);
			check($other->acquire(5.0) > 0, 'the second one too');
		}
		$dead->signal($signal);
		$worker = $served("after-$signal-$wants", $next, $until, "$wants, $signal");
		if ($signal === 'STOP') {
			$dead->signal('CONT');
			same(false, $dead->ask('leave'), "$wants: who was stopped is told that it is over");
			same(null, $next === 'write' ? $client->lock('job')->acquireRead() : $client->lock('job')->acquire(), 'and takes nothing from others');
		}
		same(true, $worker->ask('leave'), 'the next one still has it');
		array_map(fn ($one) => $one->release(), $holds);
	}
}

// In the line: the first ones are gone when it is their turn.
foreach (['write' => ['read', 'read', 'write', '2/2'], '2/2' => ['1/2', '1/2', '2/2']] as $holds => $line) {
	foreach (['KILL', 'STOP'] as $signal) {
		$holder = lock_for($client, $holds, 60.0);
		check($holder->acquire(5.0) > 0, 'somebody is inside');
		$wants = [];
		foreach ($line as $i => $what) {
			$wants["$signal-$i-$holds"] = $what;
		}
		$gone = permit_line($queue, $wants);
		$alive = permit_line($queue, ["alive-$signal-$holds" => $holds === 'write' ? 'read' : '1/2']);
		array_map(fn (Worker $worker) => $worker->signal($signal), $gone);
		$signal === 'KILL' && $queue->waitForBlocked(1);
		$released = microtime(true);
		same(true, $holder->release(), 'it leaves');
		$worker = end($alive);
		check($worker->hear() > 0, "$holds, $signal: who is alive has its turn");
		// Half a second for each reservation that nobody comes for.
		lasts(0.0, 0.6 * count($line) + 1.0, microtime(true) - $released, "$holds, $signal: soon");
		same(true, $worker->ask('leave'), 'and gives it back');
		unset($gone, $worker, $alive);
		wait_until(fn () => $queue->blocked() === 0, 'nobody waits');
	}
}
// A writer that waits for a reader to leave keeps later readers out, but not for long once it is gone.
$inside = $client->lock('job', 60.0);
check($inside->acquireRead(5.0) > 0, 'a reader is inside');
foreach (['KILL', 'STOP'] as $signal) {
	['writer' => $gone, 'reader' => $later] = permit_line($queue, ['writer' => 'write', 'reader' => 'read']);
	$gone->signal($signal);
	$since = microtime(true);
	check($later->hear() > 0, "$signal: the later reader is in");
	lasts(0.0, 3.5, microtime(true) - $since, "$signal: within 2.5 seconds, and some for a busy machine");
	same(true, $later->ask('leave'), 'and gives it back');
	unset($gone, $later);
	wait_until(fn () => $queue->blocked() === 0, 'nobody waits');
}
same(true, $inside->release(), 'the first one leaves');
wait_until(fn () => $queue->redis->must('EXISTS', lock_key('job')) === 0, 'nothing stays locked', 5.0);
done();
?>
--EXPECT--
94 checks passed
