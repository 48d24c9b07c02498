<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Locks;

use Closure;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Event\ConsoleTerminateEvent;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use WeakMap;

/**
 * Releases the task lease of a command when the command ends. LockableTrait leaves that to the end of the process, and
 * a worker that has run the command would go on renewing its lock.
 *
 * @internal
 */
final class CommandLocks implements EventSubscriberInterface
{
	/** @var WeakMap<object, array{int, Closure}>|null each lock of a command, with its serial number and release */
	private static ?WeakMap $locks = null;
	private static int $serial = 0;

	/** @var WeakMap<object, int> the last serial number before each running command, by its input */
	private WeakMap $commands;
	private ?int $beforeMessage = null;

	public function __construct()
	{
		$this->commands = new WeakMap();
	}

	/**
	 * @template T of object
	 * @param T $lock
	 * @param Closure(T): void $release must be static, or the lock's destructor would never release it
	 */
	public static function add(object $lock, Closure $release): void
	{
		self::$locks ??= new WeakMap();
		self::$locks[$lock] = [++self::$serial, $release];
	}

	public static function getSubscribedEvents(): array
	{
		// A handler can also run a command itself, without the console's events.
		return [
			ConsoleCommandEvent::class => 'beginCommand',
			ConsoleTerminateEvent::class => ['endCommand', -4096],
			WorkerMessageReceivedEvent::class => 'beginMessage',
			WorkerRunningEvent::class => 'endMessage',
		];
	}

	public function beginCommand(ConsoleCommandEvent $event): void
	{
		$this->commands[$event->getInput()] = self::$serial;
	}

	public function endCommand(ConsoleTerminateEvent $event): void
	{
		// After a signal the process exits, and its shutdown functions may still need the lock.
		if ($event->getInterruptingSignal() === null) {
			self::releaseAfter($this->commands[$event->getInput()] ?? null);
		}
	}

	public function beginMessage(): void
	{
		$this->beforeMessage ??= self::$serial;
	}

	public function endMessage(): void
	{
		self::releaseAfter($this->beforeMessage);
		$this->beforeMessage = null;
	}

	private static function releaseAfter(?int $serial): void
	{
		$ended = [];
		foreach (self::$locks ?? [] as $lock => [$number, $release]) {
			if ($serial !== null && $number > $serial) {
				$ended[] = [$lock, $release];
			}
		}
		foreach ($ended as [$lock, $release]) {
			unset(self::$locks[$lock]);
			$release($lock);
		}
	}
}
