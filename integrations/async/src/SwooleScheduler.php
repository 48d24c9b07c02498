<?php

declare(strict_types=1);

namespace RedisLock\Async;

use LogicException;
use RedisLock\Scheduler;
use Swoole\Coroutine;
use Swoole\Coroutine\Channel;
use Swoole\Event;

/** For Swoole. A wait suspends inside a coroutine, and blocks outside. */
final class SwooleScheduler implements Scheduler
{
	/** @var array<int, Channel> closing it resumes the wait */
	private array $waits = [];

	public function __construct()
	{
		if (!extension_loaded('swoole')) {
			throw new LogicException('SwooleScheduler needs the swoole extension');
		}
	}

	public function wait(int $id, array $read, array $write, float $seconds): bool
	{
		if (Coroutine::getCid() < 0) {
			return false;
		}
		// System::waitEvent() would be shorter, but Swoole 6.2.2 can crash in it.
		$channel = new Channel(1);
		$wake = fn () => $this->wake($id);
		$watched = [];
		try {
			$this->waits[$id] = $channel;
			foreach ([...$read, ...$write] as $stream) {
				$events = (in_array($stream, $read, true) ? SWOOLE_EVENT_READ : 0)
					| (in_array($stream, $write, true) ? SWOOLE_EVENT_WRITE : 0);
				if (!in_array($stream, $watched, true) && Event::add($stream, $wake, $wake, $events) !== false) {
					$watched[] = $stream;
				}
			}
			// To Swoole, zero means no timeout.
			$channel->pop(max($seconds, 0.001));
		} finally {
			unset($this->waits[$id]);
			foreach ($watched as $stream) {
				Event::del($stream);
			}
		}
		if ($channel->errCode === SWOOLE_CHANNEL_CANCELED) {
			throw new CancelledException('The wait for a lock was cancelled');
		}
		return true;
	}

	public function wake(int $id): void
	{
		if (isset($this->waits[$id])) {
			Event::defer($this->waits[$id]->close(...));
			unset($this->waits[$id]);
		}
	}
}
