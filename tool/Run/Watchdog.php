<?php
declare(strict_types=1);

namespace RedisLock\Tool\Run;

use RedisLock\Tool\Support\Stop;
use RedisLock\Tool\Support\ExitCode;

/** A process that kills the job if `run` is killed. It has a session of its own, so a kill of our group misses it. */
final class Watchdog
{
	/** @var resource the socket to the other process. The kernel closes it when we end, even if we are killed */
	private $socket;

	private readonly int $pid;

	/** @throws Stop */
	public function __construct(Job $job)
	{
		[$this->pid, $this->socket] = self::fork();
		if ($this->pid === 0) {
			try {
				$this->watch($job);
			} finally {
				self::vanish();
			}
		}
		if (fgets($this->socket) !== "ready\n") {
			throw new Stop('cannot start the watchdog process', ExitCode::OS);
		}
	}

	/**
	 * @return array{int, resource} what pcntl_fork() returns, and a socket to the other process
	 * @throws Stop
	 */
	public static function fork(): array
	{
		$pair = @stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0)
			?: throw new Stop('cannot fork: too few file descriptors (see ulimit -n)', ExitCode::OS);
		$pid = @pcntl_fork();
		if ($pid < 0) {
			throw new Stop('cannot fork: ' . pcntl_strerror(pcntl_get_last_error()), ExitCode::OS);
		}
		$socket = $pair[$pid === 0 ? 0 : 1];
		stream_set_timeout($socket, -1);
		return [$pid, $socket];
	}

	/** Ends a forked process without running PHP's shutdown, which only the parent should do. */
	public static function vanish(): void
	{
		posix_kill(posix_getpid(), SIGKILL);
	}

	/** Closes the standard streams, because a reader of our output waits until every process has closed it. */
	public static function closeStandardStreams(): void
	{
		// Keep /dev/null open in their place, so that no connection gets these descriptors.
		static $nothing = [];
		foreach ([STDIN, STDOUT, STDERR] as $stream) {
			if (is_resource($stream)) {
				fclose($stream);
			}
			$nothing[] = @fopen('/dev/null', 'r+');
		}
	}

	/**
	 * Tells the watchdog the command's id. The command's own process calls this, so that it never runs unwatched,
	 * whenever its parent is killed.
	 */
	public function register(): void
	{
		@fwrite($this->socket, posix_getpid() . "\n");
		fclose($this->socket);
	}

	/** @param array<int, array<string, int|bool>> $members they stay in the job even if they lose their parents */
	public function keep(array $members): void
	{
		@fwrite($this->socket, json_encode($members) . "\n");
	}

	public function dismiss(): void
	{
		@fwrite($this->socket, "done\n");
		fclose($this->socket);
		// Kill the watchdog in case it was stopped. A background supervisor is not its parent, and skips this.
		if (pcntl_waitpid($this->pid, $status, WNOHANG) === 0) {
			posix_kill($this->pid, SIGKILL);
			pcntl_waitpid($this->pid, $status);
		}
	}

	private function watch(Job $job): void
	{
		posix_setsid();
		self::closeStandardStreams();
		@cli_set_process_title('redislock watchdog');
		@fwrite($this->socket, "ready\n");
		$command = (int) fgets($this->socket);
		if ($command > 0) {
			$job->follow($command);
			while (($line = $this->nextLine($job)) !== null) {
				if ($line === "done\n") {
					return;
				}
				$job->keepMembers(json_decode($line, true));
			}
			$job->keepOrphans();
			$job->kill();
		}
	}

	/** @return string|null null: `run` has ended */
	private function nextLine(Job $job): ?string
	{
		$line = '';
		while (!str_ends_with($line, "\n")) {
			if ($job->needsWatching()) {
				stream_set_timeout($this->socket, 0, (int) (Job::WATCH_EVERY * 1e6));
			}
			$part = fgets($this->socket);
			if ($part === false && !stream_get_meta_data($this->socket)['timed_out']) {
				return null;
			}
			if ($part === false) {
				$job->watch();
			}
			$line .= $part;
		}
		return $line;
	}
}
