<?php
declare(strict_types=1);

namespace RedisLock\Tool;

/** A process that kills the job if `run` is killed. It has a session of its own, so a kill of our group misses it. */
final class Watchdog
{
	/** @var resource the kernel closes it when we end, however we do */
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
		fgets($this->socket) === "ready\n" || throw new Stop('cannot start the watchdog process', ExitCode::OS);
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
		$pid >= 0 || throw new Stop('cannot fork: ' . pcntl_strerror(pcntl_get_last_error()), ExitCode::OS);
		$socket = $pair[$pid === 0 ? 0 : 1];
		stream_set_timeout($socket, -1);
		return [$pid, $socket];
	}

	/** Ends a forked process without PHP's shutdown, which is its parent's business. */
	public static function vanish(): void
	{
		posix_kill(posix_getpid(), SIGKILL);
	}

	/** Whoever reads our output waits until all have closed it. */
	public static function closeStandardStreams(): void
	{
		// Kept open, so that no connection gets these descriptors.
		static $nothing = [];
		foreach ([STDIN, STDOUT, STDERR] as $stream) {
			is_resource($stream) && fclose($stream);
			$nothing[] = @fopen('/dev/null', 'r+');
		}
	}

	/** In the command's process: then it cannot run unwatched, whenever its parent is killed. */
	public function register(): void
	{
		@fwrite($this->socket, posix_getpid() . "\n");
		fclose($this->socket);
	}

	public function dismiss(): void
	{
		@fwrite($this->socket, "done\n");
		fclose($this->socket);
		// Also ends one that was stopped. A background supervisor is not its parent, and need not wait.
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
			fgets($this->socket) === "done\n" || $job->kill();
		}
	}
}
