<?php

// An SMTP server on loopback. It prints its port, and then the recipients and the subject of each message.
$listener = stream_socket_server('tcp://127.0.0.1:0');
echo explode(':', stream_socket_get_name($listener, false))[1], "\n";
pcntl_signal(SIGCHLD, SIG_IGN);
do {
	$client = null;
	$client = stream_socket_accept($listener, -1);
} while (pcntl_fork() > 0);

stream_set_timeout($client, 600);
fwrite($client, "220 ready\r\n");
$recipients = [];
while (($line = fgets($client)) !== false) {
	if (preg_match('/^RCPT TO:<(.*)@/', $line, $match)) {
		$recipients[] = $match[1];
	} elseif ($line === "DATA\r\n") {
		fwrite($client, "354 go on\r\n");
		preg_match('/^Subject: (\S+)/m', (string) stream_get_line($client, 1 << 20, "\r\n.\r\n"), $match);
		echo implode(',', $recipients) . ' ' . ($match[1] ?? '') . "\n";
		$recipients = [];
	}
	@fwrite($client, $line === "QUIT\r\n" ? "221 bye\r\n" : "250 ok\r\n");
}
