<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Closure;
use RedisLock\Symfony\Tests\Support\Child;

/** Another worker process. Its job has its own lock and its own account, and runs in one transaction. */
final class Neighbor
{
	private readonly Child $process;

	private bool $isPaused = false;

	/** @var list<string> */
	private array $trace = [];

	/** Create it before this process opens the database. */
	public function __construct(Application $app)
	{
		// Doctrine has connected to ask for the version.
		$app->steps->db->close();
		$this->process = Child::fork(static function (Closure $listen, Closure $say) use ($app): void {
			while ($listen() === 'start') {
				$app->steps->outcome = new Outcome(static fn () => null);
				$work = static function () use ($app, $listen, $say): void {
					$job = new LockedJob([new Step('save', 3, 70), new Step('pay', 3, 71)], 'account:3');
					$app->get('messenger.default_bus')->dispatch($job);
					$say('paused');
					$listen();
				};
				$app->request(static fn () => $app->steps->entities->wrapInTransaction($work));
				$say(implode(' ', [...$app->steps->outcome->trace, ...$app->steps->outcome->errors]));
			}
		});
	}

	/** Runs the job up to its commit. */
	public function start(): void
	{
		$this->process->say('start');
		$reply = $this->process->listen();
		$this->isPaused = $reply === 'paused';
		$this->trace[] = "neighbor: $reply";
	}

	public function commit(): void
	{
		if ($this->isPaused) {
			$this->isPaused = false;
			$this->process->say('commit');
			$this->trace[] = "neighbor: {$this->process->listen()}";
		}
	}

	/** @return list<string> how the jobs since the last call have ended */
	public function finish(): array
	{
		$this->commit();
		return array_splice($this->trace, 0);
	}

	public function stop(): void
	{
		posix_kill($this->process->pid, SIGKILL);
		$this->process->wait();
	}
}
