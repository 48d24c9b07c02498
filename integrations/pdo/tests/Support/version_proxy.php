<?php

/* Passes one connection to MySQL or MariaDB, and announces a version of its own in the greeting, as ProxySQL does. */

declare(strict_types=1);

[, $own, $socket] = $argv;
$listener = stream_socket_server("unix://$own");
echo "listening\n";
$client = stream_socket_accept($listener, 30);
unlink($own);
$server = stream_socket_client("unix://$socket");

// After the packet's header come the protocol's number and the version, which ends with a NUL.
$greeting = preg_replace('/^\x0a[^\0]+/', "\x0a8.0.11", substr(stream_socket_recvfrom($server, 65536), 4));
fwrite($client, pack('V', strlen($greeting)) . $greeting);
do {
	$ready = [$client, $server];
	stream_select($ready, $none, $none, null);
	$from = reset($ready);
	$bytes = (string) stream_socket_recvfrom($from, 65536);
	fwrite($from === $client ? $server : $client, $bytes);
} while ($bytes !== '');
