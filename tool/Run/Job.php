<?php
declare(strict_types=1);

namespace RedisLock\Tool\Run;

/**
 * The processes of a command, which are the command itself and everything that it starts, except daemons. A daemon is
 * in another session, and no process of that session has a parent in the job. The child of su(1) is therefore a member
 * for as long as su waits for it.
 *
 * A process is a member if its process group, its parent or an inherited descriptor (the "marker") shows that. No
 * single sign finds all members. timeout(1) leaves the process group, and at a terminal the group also contains the
 * rest of the user's pipeline. A process loses its parent when the parent ends, and sudo closes inherited descriptors.
 * Without /proc, only the process group is known, or only the command if it has no group of its own.
 *
 * @phpstan-type Process array{parent: int, group: int, session: int, start: int, ended: bool, dying: bool}
 */
final class Job
{
	/** Seconds between two scans of watch(). */
	public const WATCH_EVERY = 0.25;

	private readonly int|false $session;

	/** When this process started, in clock ticks. No member is older. It is null if there is no usable /proc. */
	private readonly ?int $since;

	private readonly string $markerPath;

	private int $command = 0;

	private ?int $commandStart = null;

	/** @var array<int, Process> by process id, at the last scan */
	private array $members = [];

	/** @var array<int, Process> the processes of other sessions that were no members at the last scan */
	private array $outsiders = [];

	/** @var array<int, true> other sessions that stay in the job when they lose their parent */
	private array $kept = [];

	/** @var array<int, true> processes of the last scan that are older than the job, or strangers to it */
	private array $unrelated = [];

	/**
	 * @var array{array<int, bool>, array<int, bool>} for each of the last two scans of watch(), whether a session was
	 * in the job
	 */
	private array $history = [[], []];

	private float $watchedAt = -INF;

	public function __construct(public readonly bool $ownGroup)
	{
		$self = posix_getpid();
		$this->session = posix_getsid($self);
		$this->markerPath = "/proc/$self/comm";
		$canRead = function_exists('readlink') && function_exists('scandir');
		// After `unshare --pid`, /proc may still show the ids of another namespace.
		$hasProc = $canRead && @readlink('/proc/self') === (string) $self;
		$this->since = $hasProc ? self::status($self)['start'] ?? null : null;
	}

	/**
	 * Makes this process a member. Call it in the command's process, before that executes the command.
	 *
	 * @return resource|false the marker: keep it open, so that the job inherits it as it would the file of flock(1)
	 */
	public function enter()
	{
		if ($this->ownGroup) {
			posix_setpgid(0, 0);
		}
		if ($this->since === null) {
			return false;
		}
		// Occupy the descriptors up to 9 for a moment, so that the marker gets a higher one. Shell scripts reuse the
		// low ones.
		$low = array_map(fn () => @fopen($this->markerPath, 're'), range(3, 9));
		if (in_array(false, $low, true)) {
			// There are too few descriptors for that, so free them and accept a low one.
			$low = [];
		}
		return @fopen($this->markerPath, 'r');
	}

	public function follow(int $command): void
	{
		$this->command = $command;
		$this->commandStart = $this->since === null ? null : self::status($command)['start'] ?? null;
	}

	/** Whether any member is still running. Call this after the command has been waited for. */
	public function isRunning(): bool
	{
		if ($this->since === null) {
			return $this->ownGroup && (posix_kill(-$this->command, 0) || posix_get_last_error() === PCNTL_EPERM);
		}
		foreach ($this->members as $pid => $known) {
			$now = self::status($pid);
			$isSame = $now !== null && !$now['ended'] && $now['start'] === $known['start'];
			if ($isSame && $this->isOurs($now['session'])) {
				return true;
			}
		}
		// Scan twice. One scan misses a process that starts during it, if that process's parent also ends during it.
		return ($this->scan() ?: $this->scan()) !== [];
	}

	/** Call this when the command has been waited for, because another process may then get its id. */
	public function forgetCommand(): void
	{
		if ($this->since === null && !$this->ownGroup) {
			$this->command = 0;
		}
	}

	/**
	 * Records which sessions are in the job, and should be called often. A signal to a process group that we share with
	 * the job may end a parent such as su before we can look. Only an earlier scan can then tell its child from a
	 * daemon.
	 */
	public function watch(): void
	{
		if (!$this->needsWatching() || hrtime(true) / 1e9 < $this->watchedAt + self::WATCH_EVERY) {
			return;
		}
		$this->watchedAt = hrtime(true) / 1e9;
		$sessions = array_fill_keys(array_column($this->scan($this->unrelated), 'session'), true);
		$sessions += array_fill_keys(array_column($this->outsiders, 'session'), false);
		$this->history = [$this->history[1], $sessions];
		// Skip outsiders without the marker in later scans. There may be thousands, and keepOrphans() never takes them.
		foreach (array_keys($this->outsiders) as $pid) {
			if (!$this->hasMarker($pid)) {
				$this->unrelated[$pid] = true;
			}
		}
	}

	/** Whether watch() has work to do. That includes forgetting a kept session before its id is reused. */
	public function needsWatching(): bool
	{
		return !$this->ownGroup || $this->kept !== [];
	}

	/**
	 * Makes the current members stay in the job, whatever their session. Call it before a signal that may end their
	 * parents.
	 *
	 * @param array<int, Process>|null $members what this method has returned in another process
	 * @return array<int, Process>
	 */
	public function keepMembers(?array $members = null): array
	{
		$members ??= $this->scan();
		$this->members = $members + $this->members;
		// Forget the unrelated processes, because we may have mistaken an orphaned member for one of them.
		$this->unrelated = [];
		$this->kept += array_fill_keys(array_column($members, 'session'), true);
		unset($this->kept[(int) $this->session]);
		return $members;
	}

	/**
	 * Keeps orphans in the job after we have received a signal, which may have gone to our whole process group and
	 * ended their parents.
	 */
	public function keepOrphans(bool $fromTerminal = false): void
	{
		if ($this->ownGroup || $this->since === null) {
			return;
		}
		$this->kept += array_filter($this->history[0]) + array_filter($this->history[1]);
		$this->keepMembers();
		$wasHit = $fromTerminal || (self::status($this->command)['dying'] ?? true);
		foreach ($this->outsiders as $pid => ['session' => $session]) {
			// The last scan may have run after the signal, so only the one before it shows a daemon.
			if (isset($this->history[0][$session])) {
				continue;
			}
			// Skip a session whose leader still has its parent. It only belongs to the job if that parent does.
			if (isset($this->outsiders[$this->outsiders[$session]['parent'] ?? 0])) {
				continue;
			}
			// Also look at the session's leader, because su survives the signal but ends its child, which is that
			// leader.
			if (($wasHit || (self::status($session)['dying'] ?? false)) && $this->hasMarker($pid)) {
				$this->kept[$session] = true;
			}
		}
	}

	/**
	 * @param bool $skipOurGroup a terminal has sent the signal to our process group already
	 * @return list<int> the processes that we may not signal, such as those of another user
	 */
	public function signal(int $signal, bool $skipOurGroup = false): array
	{
		if ($this->command === 0) {
			return [];
		}
		// Scan first, because the signal may end a parent.
		$members = $this->scan();
		$group = $this->hasGroup() ? $this->command : null;
		$refused = [];
		$isGroupRefused = $group !== null && self::isRefused(-$group, $signal);
		foreach ($members as $pid => $member) {
			// The group's members only get signal 0, which tests the permission. A signal to a group succeeds if any
			// process gets it.
			$each = $member['group'] === $group ? 0 : $signal;
			if (!($skipOurGroup && $member['group'] === posix_getpgrp()) && self::isRefused($pid, $each)) {
				$refused[] = $pid;
			}
		}
		// There may be no /proc, or one that hides the processes of other users.
		$isUnseen = $this->since === null || self::status($this->command) === null;
		if ($isUnseen && ($group !== null || !$skipOurGroup)) {
			$direct = $group === null && $this->since === null ? $signal : 0;
			if (self::isRefused($this->command, $direct) || ($isGroupRefused && $refused === [])) {
				$refused[] = $this->command;
			}
		}
		return $refused;
	}

	/**
	 * Kills all members, and repeats that for processes that were started meanwhile.
	 *
	 * @return list<int> the processes that we may not signal
	 */
	public function kill(): array
	{
		$killed = [];
		do {
			$this->keepMembers();
			$killed += $this->members;
			$refused = $this->signal(SIGKILL);
		} while (array_diff_key($this->members + $this->scan(), $killed) !== []);
		return $refused;
	}

	/** Sends the signal, and returns true if we lack the permission to do so. */
	private static function isRefused(int $pid, int $signal): bool
	{
		return !posix_kill($pid, $signal) && posix_get_last_error() === PCNTL_EPERM;
	}

	/**
	 * @param array<int, true> $unrelated processes to skip. Only for a scan that follows another soon: ids are reused
	 * @return array<int, Process>
	 * @phpstan-impure
	 */
	private function scan(array $unrelated = []): array
	{
		if ($this->since === null) {
			return [];
		}
		$members = [];
		$others = [];
		$this->unrelated = [];
		$group = $this->hasGroup() ? $this->command : null;
		foreach (array_map(intval(...), @scandir('/proc', SCANDIR_SORT_NONE) ?: []) as $pid) {
			$process = $pid > 0 && !isset($unrelated[$pid]) ? self::status($pid) : null;
			if (isset($unrelated[$pid]) || ($process !== null && $process['start'] < $this->since)) {
				$this->unrelated[$pid] = true;
			}
			if ($process === null || $process['ended'] || isset($this->unrelated[$pid])) {
				continue;
			}
			$knownStart = $pid === $this->command ? $this->commandStart : $this->members[$pid]['start'] ?? null;
			if (
				$this->isOurs($process['session'])
				&& ($process['start'] === $knownStart || $process['group'] === $group || $this->hasMarker($pid))
			) {
				$members[$pid] = $process;
			} else {
				$others[$pid] = $process;
			}
		}
		// Forget the sessions that are empty, because their ids may be reused.
		$this->kept = array_intersect_key($this->kept, array_column($members + $others, 'session', 'session'));
		do {
			// A member's whole session is in the job, because all its processes descend from the one that started it.
			// Our own session is excluded, because it also contains the user's other processes.
			$sessions = $this->kept + array_column($members, 'session', 'session');
			unset($sessions[(int) $this->session]);
			$children = array_filter(
				$others,
				fn (array $other): bool => isset($members[$other['parent']]) || isset($sessions[$other['session']]),
			);
			$members += $children;
			$others = array_diff_key($others, $children);
		} while ($children !== []);
		$this->outsiders = array_filter($others, fn (array $process): bool => !$this->isOurs($process['session']));
		return $this->members = $members;
	}

	/**
	 * Whether the command's id still names its process group. Once that group is empty, a new process may get the id
	 * and start another group with it.
	 */
	private function hasGroup(): bool
	{
		$leader = $this->since === null ? null : self::status($this->command);
		return $this->ownGroup && ($leader === null || $leader['start'] === $this->commandStart);
	}

	/** Whether a process in this session is not a daemon. The command itself never is, even in a session of its own. */
	private function isOurs(int $session): bool
	{
		return $session === $this->session || $session === $this->command || isset($this->kept[$session]);
	}

	private function hasMarker(int $pid): bool
	{
		foreach (@scandir("/proc/$pid/fd", SCANDIR_SORT_NONE) ?: [] as $number) {
			if (str_starts_with((string) @readlink("/proc/$pid/fd/$number"), $this->markerPath)) {
				return true;
			}
		}
		return false;
	}

	/** @return Process|null */
	public static function status(int $pid): ?array
	{
		// See proc_pid_stat(5). The name in brackets may contain any character.
		$fields = explode(' ', (string) strrchr((string) @file_get_contents("/proc/$pid/stat"), ')'));
		return count($fields) < 30 ? null : [
			'parent' => (int) $fields[2],
			'group' => (int) $fields[3],
			'session' => (int) $fields[4],
			'start' => (int) $fields[20],
			// In a container, nobody may ever wait for a zombie. A process whose first thread has ended looks like one.
			'ended' => in_array($fields[1], ['Z', 'X'], true) && (int) $fields[18] <= 1,
			// PF_EXITING or PF_SIGNALED, or the pending SIGKILL that the kernel makes of each fatal signal.
			'dying' => ((int) $fields[7] & 0x404) !== 0 || ((int) $fields[29] & (1 << (SIGKILL - 1))) !== 0,
		];
	}
}
