<?php

declare(strict_types=1);

namespace App\Jobs;

use App\Channel;
use Illuminate\Contracts\Queue\ShouldQueue;
use RedisLock\Laravel\Fenced;

/** It has no InteractsWithQueue, so Laravel does not give it its entry in the queue. */
final class BareJob implements ShouldQueue
{
	public function __construct(public bool $dontRelease, public bool $hangs = false)
	{
	}

	/** @return list<Fenced> */
	public function middleware(): array
	{
		$fenced = (new Fenced('a'))->expireAfter(1000);
		return [$this->dontRelease ? $fenced->dontRelease() : $fenced];
	}

	public function handle(): void
	{
		Channel::say('begun', ['job' => 'bare', 'attempt' => 1]);
		while ($this->hangs) {
			usleep(10_000);
		}
	}
}
