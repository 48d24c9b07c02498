<?php
/* Shared locks and semaphores in a fleet of the extension, the last release and the polyfill. Part of together.php. */
declare(strict_types=1);

require_once __DIR__ . '/../../../tests/php/permits/permits.inc';

$queue = new Queue();
$client = $queue->server->client('test:');

// Everybody keeps asking until all have had their turns, so a side that starves never finishes.
$contend = permits_prelude() . <<<'PHP'
	[$who, $wants, $history] = hear();
	for ($turn = 1; !file_exists("$history.end"); $turn++) {
		$lock = lock_for($client, $wants, 60.0);
		note($history, 'ask', $who);
		note($history, 'in', $who, $wants, (string) (take($lock, $wants, 60.0) ?? exit('starved')));
		usleep(random_int(5_000, 15_000));
		note($history, 'out', $who);
		$lock->release() || exit('lost');
		$turn === 4 && tell('served');
	}
	tell('done');
	PHP;
// What old and new workers want, and what a long job holds meanwhile.
$fleets = [
	[['read', 'read', 'read'], ['write'], null],
	[['write'], ['read', 'read', 'read'], null],
	[['read', 'write', 'write'], ['read', 'write', 'write', 'read'], null],
	[['1/3', '1/3', '2/3'], ['1/3', '3/3', '1/3', '2/3'], null],
	[['1/3', '1/3', '1/3'], ['1/3', '1/3', '1/3'], '1/3'],
	[['1/4', '2/4', '1/4'], ['2/4', '1/4', '3/4'], '1/4'],
];
foreach ($fleets as [$old, $new, $held]) {
	$what = 'old ' . implode(' ', $old) . ', new ' . implode(' ', $new);
	if ($held !== null) {
		note($queue->history, 'ask', 'long');
		note($queue->history, 'in', 'long', $held, (string) ($long = lock_for($client, $held, 600.0))->acquire(30.0));
	}
	$workers = [];
	foreach ([...$old, ...$new] as $i => $wants) {
		$with = $i < count($old) ? 'RELEASE' : ['EXTENSION', 'PHPREDIS', 'PREDIS'][($i - count($old)) % 3];
		$workers[] = $worker = worker($with, $contend, $queue->server->dsn());
		$worker->tell(["$with$i", $wants, $queue->history]);
	}
	array_map(fn (Worker $worker) => same('served', $worker->hear(), "$what: each gets turns"), $workers);
	touch("$queue->history.end");
	array_map(fn (Worker $worker) => same('done', $worker->hear(), "$what: each finishes"), $workers);
	check_permits($queue->history);
	array_map(unlink(...), [$queue->history, "$queue->history.end"]);
	unset($long);
}

// Tickets keep the order although Predis has to block anew every second.
foreach (['write' => ['read', 'write', 'write'], '2/2' => ['1/2', '2/2', '1/2', '2/2']] as $holds => $line) {
	$queue->redis->must('FLUSHALL');
	($holder = lock_for($client, $holds, 60.0))->acquire();
	$workers = [];
	foreach ($line as $i => $wants) {
		$code = permits_prelude() . "tell(take(lock_for(\$client, '$wants', 60.0), '$wants', 60.0));";
		$workers[] = worker(['PREDIS', 'PHPREDIS', 'EXTENSION'][$i % 3], $code, $queue->server->dsn());
		$queue->waitForBlocked($i + 1);
	}
	$blocks = $queue->redis->calls()['blpop'];
	wait_until(fn () => $queue->redis->calls()['blpop'] > $blocks, 'Predis has blocked again');
	$holder->release();
	$sorted = $fences = array_map(fn (Worker $worker): int => $worker->hear(), $workers);
	sort($sorted);
	same($sorted, $fences, "behind $holds: in order of arrival");
}
