<?php
// An SMTP server that discards mail, and an HTTP server that echoes the path. Prints their addresses.
declare(strict_types=1);

$listeners = [$smtp, $http] = [stream_socket_server('tcp://127.0.0.1:0'), stream_socket_server('tcp://127.0.0.1:0')];
echo stream_socket_get_name($smtp, false), ' ', stream_socket_get_name($http, false), "\n";
$clients = $input = $terminator = [];
while (true) {
	[$ready, $none] = [[...$listeners, ...$clients], null];
	stream_select($ready, $none, $none, null);
	foreach ($ready as $socket) {
		if (in_array($socket, $listeners, true)) {
			$id = (int) $client = stream_socket_accept($socket);
			[$clients[$id], $input[$id], $terminator[$id]] = [$client, '', $socket === $smtp ? "\r\n" : "\r\n\r\n"];
			if ($socket === $smtp) {
				@fwrite($client, "220 ready\r\n");
			}
			continue;
		}
		$id = (int) $socket;
		$input[$id] .= $bytes = (string) @fread($socket, 8192);
		while (str_contains($input[$id], $terminator[$id])) {
			[$request, $input[$id]] = explode($terminator[$id], $input[$id], 2);
			[$verb, $path] = explode(' ', "$request ");
			$terminator[$id] = $verb === 'DATA' ? "\r\n.\r\n" : "\r\n";
			@fwrite($socket, match ($verb) {
				'GET' => "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: " . strlen($path) . "\r\n\r\n$path",
				'DATA' => "354 go on\r\n",
				'QUIT' => "221 bye\r\n",
				default => "250 ok\r\n",
			});
		}
		if ($bytes === '') {
			unset($clients[$id], $input[$id], $terminator[$id]);
		}
	}
}
