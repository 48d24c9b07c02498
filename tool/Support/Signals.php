<?php
declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** The signals that `run` and `top` care for. */
final class Signals
{
	private const ENDING = ['HUP', 'INT', 'QUIT', 'TERM'];
	/** What a terminal sends, to all processes that it has in the foreground. */
	private const OF_TERMINAL = ['HUP', 'INT', 'QUIT', 'TSTP', 'TTIN', 'TTOU', 'CONT', 'WINCH'];

	/** @var list<int> what whoever started us wants to be ignored, as nohup does with SIGHUP */
	private readonly array $ignored;
	/** @var list<int> as it was before block() */
	private array $mask = [];

	public function __construct()
	{
		// If it is ignored, the system reaps our children, and we never learn how they ended.
		pcntl_signal(SIGCHLD, SIG_DFL);
		// Both are ignored by what a shell runs in the background, so one tells of the other; and it leaves no core.
		$ignored = array_values(array_filter([SIGHUP, SIGINT, SIGTERM], self::isIgnored(...)));
		$this->ignored = in_array(SIGINT, $ignored, true) ? [...$ignored, SIGQUIT] : $ignored;
	}

	public static function number(string $name): ?int
	{
		$constant = 'SIG' . strtoupper(preg_replace('/^SIG/i', '', $name));
		return preg_match('/^SIG[A-Z]+[0-9]*$/', $constant) && !in_array($constant, ['SIGKILL', 'SIGSTOP'], true) && defined($constant) ? constant($constant) : null;
	}

	public static function name(int $number): string
	{
		foreach (['HUP', 'INT', 'QUIT', 'ABRT', 'KILL', 'USR1', 'SEGV', 'USR2', 'PIPE', 'ALRM', 'TERM', 'CONT', 'STOP', 'TSTP', 'WINCH'] as $name) {
			if (constant("SIG$name") === $number) {
				return "SIG$name";
			}
		}
		return "signal $number";
	}

	public static function isEnding(int $number): bool
	{
		return in_array($number, self::numbers(self::ENDING), true);
	}

	/** From now on a signal that ends a program throws Interrupted. */
	public function throwing(): void
	{
		pcntl_async_signals(true);
		foreach ($this->ending() as $number) {
			pcntl_signal($number, static function (int $signal): never {
				throw new Interrupted($signal);
			});
		}
	}

	/** From now on signals wait until next() takes them. A pcntl_signal() after this would let its signal through again. */
	public function block(): void
	{
		pcntl_sigprocmask(SIG_BLOCK, $this->waited(), $this->mask);
		// What came just before still throws.
		pcntl_signal_dispatch();
		pcntl_async_signals(false);
	}

	/** In the child, before it becomes another program: as we found them. */
	public function restore(): void
	{
		// PHP ignores SIGPIPE, and what is ignored stays so.
		foreach ([SIGPIPE, ...$this->ending()] as $number) {
			pcntl_signal($number, SIG_DFL);
		}
		foreach ($this->ignored as $number) {
			pcntl_signal($number, SIG_IGN);
		}
		pcntl_sigprocmask(SIG_SETMASK, $this->mask);
	}

	/**
	 * Waits for the next signal.
	 *
	 * @return array{int, bool}|null the signal, and whether the terminal sent it (to all of our process group); null: none in time
	 */
	public function next(float $seconds): ?array
	{
		// Since PHP 8.4, a wait of no time is an error.
		$seconds = max(1e-6, $seconds);
		$number = @pcntl_sigtimedwait($this->waited(), $info, (int) $seconds, (int) (fmod($seconds, 1.0) * 1e9));
		if (!is_int($number) || $number <= 0) {
			return null;
		}
		if ($number === SIGHUP && posix_getsid(0) === posix_getpid()) {
			// A terminal that hangs up tells only the leader of its session.
			return [$number, false];
		}
		// A code above 0 says that the system sent it, and no process.
		return [$number, ($info['code'] ?? 0) > 0 && in_array($number, self::numbers(self::OF_TERMINAL), true)];
	}

	/**
	 * Every signal that can wait: one that does not would end us, and the command would work on without a lease. Of those
	 * between SIGSYS and SIGRTMIN the C library lets nobody have any. SIGPIPE is left out: it only says that nobody reads our
	 * own messages.
	 *
	 * @return list<int>
	 */
	private function waited(): array
	{
		$all = [...range(1, 31), ...(defined('SIGRTMIN') ? range(SIGRTMIN, SIGRTMAX) : [])];
		return array_values(array_diff($all, [SIGKILL, SIGSTOP, SIGPIPE], $this->ignored));
	}

	/** Those that end a program, unless they are to be ignored. @return list<int> */
	private function ending(): array
	{
		return array_values(array_diff(self::numbers(self::ENDING), $this->ignored));
	}

	/** @param list<string> $names @return list<int> */
	private static function numbers(array $names): array
	{
		return array_map(fn (string $name): int => constant("SIG$name"), $names);
	}

	/**
	 * PHP puts a handler of its own before what it found, so neither it nor the system tells what that was. But a process
	 * that sends itself a signal ends by it, or does not.
	 */
	private static function isIgnored(int $signal): bool
	{
		$pid = pcntl_fork();
		if ($pid === 0) {
			// Blocked is not ignored.
			pcntl_sigprocmask(SIG_UNBLOCK, [$signal]);
			posix_kill(posix_getpid(), $signal);
			// Without what PHP does at its end.
			posix_kill(posix_getpid(), SIGKILL);
		}
		return $pid > 0 && pcntl_waitpid($pid, $status) === $pid && !(pcntl_wifsignaled($status) && pcntl_wtermsig($status) === $signal);
	}
}
