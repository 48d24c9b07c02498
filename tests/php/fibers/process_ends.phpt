--TEST--
exit(), a fatal error and fork() while fibers wait
--EXTENSIONS--
redislock
pcntl
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--ENV--
USE_TRACKED_ALLOC=1
--FILE--
<?php

require __DIR__ . '/loop.inc';

/** Runs $then in a process where one fiber holds a lock and four wait for it. */
function check_process(string $what, int $status, string $output, string $then): void
{
	$result = run_php('require ' . var_export(__DIR__ . '/loop.inc', true) . ';
		on_loop(function () {
			$client = patient_client(shared_dsn());
			$holder = $GLOBALS["holder"] = hold($client->lock("job", LEASE));
			$tasks = array_map(waiter(...), [
				$client->lock("job", LEASE), $client->lock("job", LEASE),
				$client->semaphore("job", 2, ttl: LEASE), $client->locks(["a", "job"], LEASE),
			]);' . $then . '
		});');
	same($status, $result['status'], "$what: exit status");
	check(preg_match($output, trim($result['output'])) === 1, "$what: output", $result['output']);
	check(hold(patient_client(shared_dsn())->locks(['a', 'job'], LEASE))->release(), "$what: nothing stays locked");
}

$last = 'register_shutdown_function(fn () => var_dump($client->lock("job", LEASE)->acquire(0.01)));';
check_process('exit', 3, '/^NULL$/', "$last exit(3);");
$fatal = 'eval("function twice() {} function twice() {}");';
check_process('fatal error', 255, '/^Fatal error: Cannot redeclare.*NULL$/s', $last . $fatal);

check_process('a child that exits', 0, '/^0 4$/', '
	pcntl_fork() || exit(0);
	pcntl_wait($status);
	$holder->release() || print("the child has released it");
	echo "$status ", count(join_all($tasks));
');
// With Io\Poll, both processes would get each other's events, which crashes PHP even without redislock.
putenv('REVOLT_DRIVER=Revolt\EventLoop\Driver\StreamSelectDriver');
check_process('a child whose loop goes on', 0, '/^5 0 4$/', '
	if (pcntl_fork() === 0) {
		echo count(join_all([waiter($client->lock("job", LEASE)), ...$tasks])), " ";
		exit(0);
	}
	$holder->release();
	$served = count(join_all($tasks));
	pcntl_wait($status);
	echo "$status $served";
');
done();
--EXPECT--
12 checks passed
