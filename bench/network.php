<?php
/*
 * A network between clients and servers on this machine: what arrives on one side goes on after half a round trip. (`tc netem`
 * does the same, but few containers may use it.) A Worker runs this, with the addresses of the servers in $argument. It says
 * the port that leads to each of them, and then hears how long half a round trip is, in nanoseconds.
 *
 * To "count" it answers with the round trips since it was last asked: all of them, and the longest chain of round trips
 * that waited for each other. Replication is neither delayed nor counted.
 */
declare(strict_types=1);

$context = stream_context_create(['socket' => ['tcp_nodelay' => true]]);
$listeners = $peers = $streams = [];
foreach ($argument as $address) {
	$listener = stream_socket_server('tcp://127.0.0.1:0', $number, $text, STREAM_SERVER_BIND | STREAM_SERVER_LISTEN, $context);
	$listeners[(int) $listener] = [$listener, $address];
}
tell(array_map(static fn (array $entry) => (int) substr(strrchr(stream_socket_get_name($entry[0], false), ':'), 1), array_values($listeners)));

$half = 0;
$under_way = new SplQueue();   // [when it arrives, where, bytes; '' is the end]
$clients = [];                 // stream => which link of a chain its unanswered request is; 0: it has none
$replication = [];
$trips = $chain = 0;
while (true) {
	$read = [STDIN, ...array_column($listeners, 0), ...$streams];
	$none = null;
	// Who sleeps wakes up late. So the last 100 µs before something arrives are spent looking.
	$sleep = $under_way->isEmpty() ? null : max(0, intdiv($under_way->bottom()[0] - hrtime(true), 1000) - 100);
	stream_select($read, $none, $none, $sleep === null ? null : 0, $sleep ?? 0);
	foreach ($read as $stream) {
		$id = (int) $stream;
		if ($stream === STDIN) {
			$order = hear();
			if ($order === 'count') {
				tell([$trips, $chain]);
				$trips = $chain = 0;
			} else {
				$half = $order;
				tell('set');
			}
		} elseif (isset($listeners[$id])) {
			$client = stream_socket_accept($listeners[$id][0]);
			$server = stream_socket_client($listeners[$id][1], $number, $text, 5.0, STREAM_CLIENT_CONNECT, $context);
			$clients[(int) $client] = 0;
			foreach ([[$client, $server], [$server, $client]] as [$one, $other]) {
				stream_set_read_buffer($one, 0);
				$streams[(int) $one] = $one;
				$peers[(int) $one] = $other;
			}
		} else {
			$bytes = (string) @fread($stream, 1 << 16);
			if (str_contains($bytes, 'REPLCONF')) {
				$replication[$id] = $replication[(int) $peers[$id]] = true;
			}
			if ($bytes !== '' && isset($replication[$id])) {
				@fwrite($peers[$id], $bytes);
				continue;
			}
			if ($bytes !== '' && ($clients[$id] ?? null) === 0) {
				$clients[$id] = $chain + 1;
				$trips++;
			}
			if ($bytes !== '' || feof($stream)) {
				$under_way->enqueue([hrtime(true) + $half, $peers[$id], $bytes]);
			}
			if ($bytes === '') {
				unset($streams[$id], $peers[$id]);
			}
		}
	}
	while (!$under_way->isEmpty() && $under_way->bottom()[0] <= hrtime(true)) {
		[, $to, $bytes] = $under_way->dequeue();
		if (isset($clients[(int) $to])) {
			$chain = max($chain, $clients[(int) $to]);
			$clients[(int) $to] = 0;
		}
		$bytes === '' ? stream_socket_shutdown($to, STREAM_SHUT_WR) : @fwrite($to, $bytes);
	}
}
