<?php
/* Clocks that a test can set. Read by --SKIPIF-- too. */
declare(strict_types=1);

/** The C compiler that built the extension, or one that is there. */
function c_compiler(): ?string
{
	foreach ([(string) getenv('CC'), 'cc', 'gcc', 'clang'] as $name) {
		if ($name !== '' && exec('command -v ' . escapeshellarg($name)) !== false && exec('command -v ' . escapeshellarg($name)) !== '') {
			return $name;
		}
	}
	return null;
}

/** The wall clock of other processes, which a test can set while they run. */
final class WallClock
{
	private readonly string $folder;

	/** @param bool $allClocks also move the clocks that measure how much time has passed */
	public function __construct(float $seconds = 0.0, bool $allClocks = false)
	{
		$this->folder = rtrim(sys_get_temp_dir(), '/') . '/redislock-' . getmypid() . '-' . bin2hex(random_bytes(4));
		mkdir($this->folder, 0700);
		$source = escapeshellarg(__DIR__ . '/../include/shift.c');
		$source .= $allClocks ? ' -DSHIFT_ALL_CLOCKS' : '';
		// Not with what is preloaded into the test.
		exec('env -u LD_PRELOAD ' . c_compiler() . " -O2 -Wall -Wextra -fPIC -shared -o $this->folder/shift.so $source -ldl 2>&1", $output, $status);
		$status === 0 || throw new RuntimeException("shift.c does not compile:\n" . implode("\n", $output));
		$this->set($seconds);
	}

	/** How far it is ahead of the real time, in seconds. */
	public function set(float $seconds): void
	{
		// Written in place: the processes have mapped the file.
		$file = fopen("$this->folder/shift", 'c');
		fwrite($file, pack('q', (int) ($seconds * 1e6)));
		fclose($file);
	}

	/** The PHP processes that $start starts have this clock, and so has their extension. Returns what $start does. */
	public function inPhp(callable $start): mixed
	{
		$before = getenv('LD_PRELOAD');
		putenv('LD_PRELOAD=' . trim("$before $this->folder/shift.so"));
		putenv("CLOCK_SHIFT_FILE=$this->folder/shift");
		try {
			return $start();
		} finally {
			putenv($before === false ? 'LD_PRELOAD' : "LD_PRELOAD=$before");
		}
	}

	/** A server that has this clock. */
	public function server(bool $tcp): RedisServer
	{
		file_put_contents("$this->folder/redis", sprintf(
			"#!/bin/sh\nLD_PRELOAD=%s CLOCK_SHIFT_FILE=%s exec %s \"\$@\"\n",
			"$this->folder/shift.so",
			"$this->folder/shift",
			escapeshellarg(redis_binary()),
		));
		chmod("$this->folder/redis", 0700);
		$before = getenv('TEST_REDIS_SERVER');
		putenv("TEST_REDIS_SERVER=$this->folder/redis");
		$server = RedisServer::start(tcp: $tcp);
		putenv($before === false ? 'TEST_REDIS_SERVER' : "TEST_REDIS_SERVER=$before");
		return $server;
	}

	public function __destruct()
	{
		exec('rm -rf ' . escapeshellarg($this->folder));
	}
}

/**
 * How far the wall clock of the extension in a worker is ahead, in seconds. PHP's own clock does not tell: the extension
 * may have another. It shows in the fence that it proposes to a quorum.
 *
 * @param callable $acquire lets the worker acquire the lock "clock" on that quorum, and release it
 */
function clock_of_extension(Quorum $quorum, callable $acquire): float
{
	$nodes = array_map($quorum->look(...), $quorum->all());
	foreach ($nodes as $node) {
		$node->must('CONFIG', 'SET', 'slowlog-log-slower-than', 0);
		$node->must('SLOWLOG', 'RESET');
	}
	$acquire();
	foreach ($nodes as $node) {
		foreach (array_reverse($node->must('SLOWLOG', 'GET', 128)) as [, $arrival, , $words]) {
			$numbers = preg_grep('/^\d{16}$/', $words);
			if (stripos($words[0], 'eval') === 0 && in_array($quorum->prefix . 'clock', $words, true) && $numbers !== []) {
				return reset($numbers) / 1e6 - $arrival;
			}
		}
	}
	throw new RuntimeException('no node has seen a proposed fence');
}

/** A server whose wall clock can be set while it runs. */
final class ServerWithClock
{
	public readonly RedisServer $server;
	private readonly WallClock $clock;

	public function __construct(bool $tcp = false)
	{
		$this->clock = new WallClock();
		$this->server = $this->clock->server($tcp);
	}

	/** How far the clock of the server is ahead of the real time, in seconds. Valkey 9 notices a moment later. */
	public function set(float $seconds): void
	{
		$this->clock->set($seconds);
		wait_until(function () use ($seconds): bool {
			[$before, $shown, $after] = [microtime(true), $this->time() - $seconds, microtime(true)];
			return $before - 0.05 < $shown && $shown < $after + 0.05;
		}, 'the server has the time');
	}

	public function time(): float
	{
		[$seconds, $microseconds] = $this->server->connect()->must('TIME');
		return $seconds + $microseconds / 1e6;
	}
}
