<?php
/* A signal handler that throws at any point of a call must leave asynchronous signals on. */
declare(strict_types=1);

use RedisLock\Polyfill\Call;

require __DIR__ . '/../src/Call.php';

[$ours, $theirs] = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0);
$parent = getmypid();
if (pcntl_fork() === 0) {
	fclose($ours);
	while (fread($theirs, 1) === 'x') {
		usleep(20);
		posix_kill($parent, SIGUSR1);
	}
	exit;
}

// Ends the test if a signal is lost.
pcntl_alarm(300);
pcntl_async_signals(true);
pcntl_signal(SIGUSR1, fn () => throw new RuntimeException());
// No Redis: a round trip would make the critical moment too rare.
$work = fn () => null;
for ($round = 1; $round <= 500; $round++) {
	try {
		fwrite($ours, 'x');
		for (;;) {
			Call::undisturbed($work);
		}
	} catch (RuntimeException) {
		if (!pcntl_async_signals()) {
			echo "FAILED: asynchronous signals are off after round $round\n";
			exit(1);
		}
	}
}
