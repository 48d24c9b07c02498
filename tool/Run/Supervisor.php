<?php
declare(strict_types=1);

namespace RedisLock\Tool\Run;

use RedisLock\Tool\Support\Signals;
use RedisLock\Tool\Support\Stop;

/** Waits for every process of a job, passes signals on to them, and ends them when the lease is lost. */
final class Supervisor
{
	/** How long the command's children get to end or detach before a background process waits for them, in seconds. */
	private const LINGER = 0.5;
	/** How long we wait for processes that SIGKILL does not end, such as those of another user. */
	private const AFTER_KILL = 2.0;
	/** Only the parent of a process hears of its end. */
	private const POLL = 0.05;

	/** The lease was lost, or the job was told that it is about to end. */
	public bool $lost = false;
	/** A background process holds the lock, and this one is its parent. */
	public bool $handedOver = false;
	/** We have got SIGINT. */
	public bool $interrupted = false;

	private ?Watchdog $watchdog = null;
	private bool $stopping = false;
	private float $killAt = INF;
	private float $giveUpAt = INF;

	/**
	 * @param \Closure(string, string): void $say event, text
	 * @param string|null $reasonToWait why no background process may take over the rest of the job
	 */
	public function __construct(
		private readonly Lease $lease,
		private readonly Child $child,
		private readonly Job $job,
		private readonly Signals $signals,
		private readonly int $lostSignal,
		private readonly float $killAfter,
		private readonly \Closure $say,
		private readonly ?string $reasonToWait,
	) {
	}

	/** @return int the exit status of the command */
	public function run(): int
	{
		try {
			$this->watchdog = new Watchdog($this->job);
		} catch (Stop $stop) {
			($this->say)(
				'no-watchdog',
				"running without a watchdog process, so the command will keep running if redislock is killed with "
					. "SIGKILL: {$stop->getMessage()}",
			);
		}
		try {
			$this->child->start($this->job, $this->signals, $this->watchdog);
			($this->say)(
				'started',
				"acquired the lock with fencing token {$this->lease->fence()} and started process {$this->child->pid}",
			);
			while (($status = $this->child->ended()) === null) {
				$this->step(60.0);
			}
			$this->job->forgetCommand();
			$this->awaitChildren();
			return $status;
		} catch (\Throwable $problem) {
			// On the way out the lock is released.
			$this->job->kill();
			throw $problem;
		} finally {
			$this->handedOver || $this->watchdog?->dismiss();
		}
	}

	private function awaitChildren(): void
	{
		$lingerUntil = Lease::now() + self::LINGER;
		while (!$this->handedOver && Lease::now() < $this->giveUpAt && $this->isRunning()) {
			if (Lease::now() >= $lingerUntil) {
				$lingerUntil = INF;
				$this->moveToBackground();
				continue;
			}
			$this->step(self::POLL);
			$this->child->ended();
		}
	}

	/** A signal to our process group may have ended the job's processes before we took it. */
	private function isRunning(): bool
	{
		while (!$this->job->isRunning()) {
			$signal = $this->signals->next(0.0);
			if ($signal === null) {
				return false;
			}
			if (Signals::isEnding($signal[0])) {
				$this->pass(...$signal);
			}
		}
		return true;
	}

	/** As with flock(1), our caller goes on when the command ends. But whoever stops a job waits for all of it. */
	private function moveToBackground(): void
	{
		$isEnding = $this->stopping || $this->lost;
		if (!$isEnding && $this->reasonToWait !== null) {
			($this->say)(
				'waiting',
				'the command has exited, but redislock waits for the processes that it started, because '
					. "$this->reasonToWait. If a script must go on meanwhile, start redislock with &",
			);
			return;
		}
		$isBackground = $isEnding ? null : $this->lease->handOver();
		if ($isBackground === true) {
			Watchdog::closeStandardStreams();
			return;
		}
		$this->handedOver = $isBackground === false;
		($this->say)(
			'lingering',
			'the command has exited, but the lock stays held until the processes that it started have finished',
		);
	}

	private function step(float $longest): void
	{
		$signal = $this->signals->next(min($longest, $this->lost ? $this->killAt - Lease::now() : $this->lease->pause()));
		if ($signal !== null && $signal[0] !== SIGCHLD) {
			$this->pass(...$signal);
		}
		$this->job->watch();
		if (!$this->lost && ($why = $this->lease->check()) !== null) {
			$this->tell($why);
		} elseif (Lease::now() >= $this->killAt) {
			$outcome = self::refusal($this->job->kill()) ?? 'SIGKILL was sent';
			($this->say)('killed', "the command was still running {$this->killAfter} s after the signal: $outcome");
			$this->killAt = INF;
			$this->giveUpAt = Lease::now() + self::AFTER_KILL;
		}
	}

	private function tell(string $why): void
	{
		$this->lost = true;
		$this->keepMembers();
		$refused = $this->job->signal($this->lostSignal);
		// Whoever is stopped cannot end.
		$this->job->signal(SIGCONT);
		$outcome = self::refusal($refused) ?? Signals::name($this->lostSignal) . ' was sent to the command';
		($this->say)('lost', "$why: $outcome");
		$this->killAt = $this->killAfter > 0 ? Lease::now() + $this->killAfter : INF;
	}

	/** SIGKILL often follows, and then the watchdog must know them too. */
	private function keepMembers(): void
	{
		$members = $this->job->keepMembers();
		$this->watchdog?->keep($members);
	}

	/** @param list<int> $refused */
	private static function refusal(array $refused): ?string
	{
		return $refused === []
			? null
			: 'no permission to signal process ' . implode(', ', $refused) . ', so it may keep running';
	}

	/** @param bool $fromTerminal it went to our whole process group */
	private function pass(int $signal, bool $fromTerminal): void
	{
		if ($signal === SIGVTALRM && extension_loaded('ddtrace')) {
			// Datadog's tracer sends this to PHP with kill(), so it cannot be told from a signal meant for the job.
			return;
		}
		$stops = in_array($signal, [SIGTSTP, SIGTTIN, SIGTTOU], true);
		$ends = Signals::isEnding($signal);
		$this->stopping = $this->stopping || $ends;
		$this->interrupted = $this->interrupted || $signal === SIGINT;
		if ($ends) {
			$this->job->keepOrphans($fromTerminal);
			$this->keepMembers();
		}
		if ($stops || $ends || $signal === SIGCONT || $this->job->ownGroup) {
			// A group that is not the terminal's own may ignore the others that stop.
			$refused = $this->job->signal($stops && $this->job->ownGroup ? SIGSTOP : $signal, $fromTerminal);
			if ($refused !== [] && ($stops || $ends)) {
				($this->say)('not-signalled', (string) self::refusal($refused));
			}
		} elseif (!$fromTerminal) {
			$this->child->signal($signal);
		}
		if ($stops) {
			posix_kill(posix_getpid(), SIGSTOP);
		} elseif ($ends && $this->job->ownGroup) {
			// A terminal stops a group of its background that reads from it, and whoever is stopped cannot end.
			$this->job->signal(SIGCONT);
		}
	}
}
