<?php
declare(strict_types=1);

namespace RedisLock\Tool\Run;

use RedisLock\Tool\Support\Stop;
use RedisLock\Tool\Support\Text;
use RedisLock\Tool\Support\ExitCode;
use RedisLock\Tool\Support\Signals;
use RedisLock\Tool\Support\Host;

/** The command that `run` runs. */
final class Child
{
	/** @var list<string> where the program may be */
	private readonly array $programs;
	public int $pid = 0;
	private ?int $status = null;

	/**
	 * @param list<string> $command
	 * @throws Stop if there is no such program: known before the lock is taken, unless open_basedir hides it
	 */
	public function __construct(private readonly array $command)
	{
		$this->programs = self::find($command[0]) ?: throw new Stop(
			'cannot run ' . Text::printable($command[0]) . ': the program was not found or is not executable',
			ExitCode::UNAVAILABLE,
		);
	}

	public function start(Job $job, Signals $signals, ?Watchdog $watchdog): void
	{
		$pid = pcntl_fork();
		if ($pid === -1) {
			throw new Stop('cannot fork: ' . pcntl_strerror(pcntl_get_last_error()), ExitCode::OS);
		}
		if ($pid === 0) {
			$marker = $job->enter();
			$watchdog?->register();
			$signals->restore();
			foreach ($this->programs as $program) {
				@pcntl_exec($program, array_slice($this->command, 1));
				$problem = pcntl_get_last_error();
				if ($problem === PCNTL_ENOEXEC) {
					// A script that does not say what runs it is run by the shell, as execvp() does.
					@pcntl_exec('/bin/sh', [$program, ...array_slice($this->command, 1)]);
				}
			}
			$name = count($this->programs) === 1 ? $program : Text::printable($this->command[0]);
			@fwrite(STDERR, "redislock: cannot run $name: " . pcntl_strerror($problem) . "\n");
			// The child of a fork owns no lock, so the way out gives nothing back.
			exit(ExitCode::UNAVAILABLE);
		}
		// Whoever of both is first: a signal to the group must not come too early.
		$job->ownGroup && @posix_setpgid($pid, $pid);
		$job->follow($this->pid = $pid);
	}

	/** To the command alone. */
	public function signal(int $signal): void
	{
		$this->pid > 0 && $this->status === null && @posix_kill($this->pid, $signal);
	}

	/** Its exit status as a shell has it, if it has ended. */
	public function ended(): ?int
	{
		// As process 1 we are also the parent of every orphan.
		while (($pid = pcntl_waitpid(-1, $status, WNOHANG)) > 0) {
			if ($pid === $this->pid) {
				$this->status ??= pcntl_wifexited($status) ? pcntl_wexitstatus($status) : 128 + pcntl_wtermsig($status);
			}
		}
		return $this->status;
	}

	/** As execvp() would find it. @return list<string> */
	private static function find(string $name): array
	{
		$files = str_contains($name, '/') ? [$name] : array_map(
			fn (string $folder): string => ($folder === '' ? '.' : $folder) . "/$name",
			$name === '' ? [] : explode(':', (string) (getenv('PATH') ?: '/usr/local/bin:/usr/bin:/bin')),
		);
		$runnable = fn (string $file): bool => is_file($file) && is_executable($file);
		return Host::hidesFiles() ? $files : array_slice(array_filter($files, $runnable), 0, 1);
	}
}
