<?php

declare(strict_types=1);

// Passes connections from one unix socket on to another, and counts them and their round trips. Whenever a connection
// opens or closes, it writes the counts to a file. It ends when its input does.
// Each round trip is delayed by the given number of microseconds.

[, $from, $to, $file, $delay] = $_SERVER['argv'];
$listener = stream_socket_server("unix://$from") ?: throw new RuntimeException("cannot listen on $from");
$counts = ['open' => 0, 'connections' => 0, 'round trips' => 0];
$sockets = [];
$peers = [];
$isClient = [];
$hasSpoken = [];
for ($hasChanged = true;;) {
	if ($hasChanged) {
		file_put_contents("$file.new", json_encode($counts));
		rename("$file.new", $file);
	}
	$hasChanged = false;
	$ready = [STDIN, $listener, ...$sockets];
	$none = null;
	stream_select($ready, $none, $none, null);
	foreach ($ready as $socket) {
		$id = (int) $socket;
		if ($socket === STDIN) {
			unlink($from);
			exit;
		}
		if ($socket === $listener) {
			$client = stream_socket_accept($listener) ?: throw new RuntimeException('cannot accept');
			$server = stream_socket_client("unix://$to") ?: throw new RuntimeException("cannot connect to $to");
			$sockets += [(int) $client => $client, (int) $server => $server];
			$peers += [(int) $client => (int) $server, (int) $server => (int) $client];
			$isClient[(int) $client] = true;
			$counts['open']++;
			$counts['connections']++;
			$hasChanged = true;
		} elseif (isset($sockets[$id])) {
			$peer = $peers[$id];
			$bytes = (string) stream_socket_recvfrom($socket, 1 << 16);
			if ($bytes === '') {
				fclose($socket);
				fclose($sockets[$peer]);
				unset($sockets[$id], $sockets[$peer]);
				$counts['open']--;
				$hasChanged = true;
				continue;
			}
			// A round trip is an answer to something that the client has sent.
			if (!isset($isClient[$id]) && isset($hasSpoken[$peer])) {
				$counts['round trips']++;
				usleep((int) $delay);
			}
			unset($hasSpoken[$peer]);
			$hasSpoken[$id] = true;
			// @: the other side may have gone, which its next read shows.
			@fwrite($sockets[$peer], $bytes);
		}
	}
}
