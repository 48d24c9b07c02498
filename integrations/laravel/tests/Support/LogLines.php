<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use Illuminate\Log\Events\MessageLogged;
use Illuminate\Support\Facades\Event;

/** Collects what is logged about the ids of once(). */
final class LogLines
{
	/** Each as "LEVEL ID: MESSAGE". */
	private array $lines = [];

	public function __construct()
	{
		Event::listen(function (MessageLogged $event): void {
			if (isset($event->context['id'])) {
				$this->lines[] = "$event->level {$event->context['id']}: $event->message";
			}
		});
	}

	public function take(): array
	{
		return array_splice($this->lines, 0);
	}
}
