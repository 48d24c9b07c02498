<?php
/* A job under `redislock run` or flock(1), with one worker process that works until the test lets it end. */
declare(strict_types=1);

require_once __DIR__ . '/tool.inc';

/**
 * Before a signal to a shell. One that is on its way into `read` would not run its trap until a line comes, and one
 * that has yet to wait for its command would end without it.
 */
function await_sleep(int ...$pids): void
{
	foreach ($pids as $pid) {
		wait_until(fn () => process_state($pid) === 'S', "process $pid sleeps");
	}
}

/** Refuses the ids 0 and 1, with which kill() would hit the test's own group or every process. */
function signal_process(int $pid, int $signal): void
{
	if (abs($pid) <= 1) {
		throw new RuntimeException("$pid is no process of a scene");
	}
	posix_kill($pid, $signal);
}

final class Scene
{
	/** The worker notes a signal and works on, as one that finishes its step. */
	private const WORKER = <<<'SH'
		trap 'signalled=1; : >signalled' TERM INT HUP
		exec <gate
		echo $$ >pid
		while signalled=; read line; [ "$signalled" ]; do :; done
		SH;

	public readonly string $name;
	public readonly string $folder;
	public readonly int $pid;
	/** @var array<int, resource> */
	public array $pipes = [];
	private $process;
	private $gate;
	private ?int $status = null;

	/**
	 * Starts a session, so its process group is ours to signal.
	 *
	 * @param string $line for a shell; "sh worker" in it starts the worker, and $NAME names the lock
	 */
	public function __construct(string $line, bool $terminal = false)
	{
		$this->name = bin2hex(random_bytes(6));
		mkdir($this->folder = sys_get_temp_dir() . "/redislock-scene-$this->name", 0700);
		file_put_contents("$this->folder/worker", self::WORKER);
		posix_mkfifo("$this->folder/gate", 0600);
		$this->gate = fopen("$this->folder/gate", 'r+e');
		$log = ['file', "$this->folder/log", 'a'];
		$this->process = proc_open(
			'exec setsid ' . ($terminal ? '--ctty ' : '') . $line,
			$terminal ? [['pty'], ['pty'], ['pty']] : [['file', '/dev/null', 'r'], $log, $log],
			$this->pipes,
			$this->folder,
			tool_environment(['NAME' => $this->name]),
		);
		// PHP 8.2 tells an exit status only once.
		['pid' => $this->pid, 'running' => $running, 'exitcode' => $status] = proc_get_status($this->process);
		$this->status = $running ? null : $status;
	}

	/** The beginning of a command line. With a wait, a slow first answer is no failure. */
	public static function run(string $options = '', array $settings = []): string
	{
		return substr(tool_command(['run', '--wait', '30'], $settings), 5) . " $options \$NAME --";
	}

	/** Waits until it works. */
	public function worker(): int
	{
		$pid = fn () => (int) @file_get_contents("$this->folder/pid") ?: false;
		return wait_until($pid, 'the worker works', every: 0.01);
	}

	public function works(): bool
	{
		return process_state($this->worker()) !== '';
	}

	public function awaitSignal(): void
	{
		wait_until(fn () => file_exists("$this->folder/signalled"), 'the signal reaches the worker');
	}

	/** Waits until the worker has ended, or the lock is free, or has been renewed and so is still looked after. */
	public function outcome(): string
	{
		$last = PHP_INT_MAX;
		return wait_until(function () use (&$last) {
			[$before, $last] = [$last, redis()->must('PTTL', lock_key($this->name))];
			return !$this->works() ? 'ended' : ($last < 0 ? 'overlap' : ($last > $before ? 'locked' : false));
		}, 'the scene has an outcome', every: 0.02);
	}

	public function finish(): void
	{
		if (is_resource($this->gate)) {
			fclose($this->gate);
		}
	}

	public function status(): int
	{
		return $this->status ??= exit_status($this->process);
	}

	public function log(): string
	{
		return (string) @file_get_contents("$this->folder/log");
	}

	public function __destruct()
	{
		$this->finish();
		if ($this->status === null) {
			signal_process(-$this->pid, SIGKILL);
			$this->status();
		}
		// A worker that has outlived flock may note its signal only now.
		wait_until(function (): bool {
			array_map(unlink(...), glob("$this->folder/*"));
			return @rmdir($this->folder);
		}, 'the folder is gone');
	}
}
