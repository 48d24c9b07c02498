<?php
declare(strict_types=1);

namespace App\Jobs;

use App\Channel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\TimeoutExceededException;
use Illuminate\Support\Facades\Cache;

/** Reaches its timeout inside of a lock. It raises the worker's alarm itself, so no test has to wait for it. */
final class SlowJob implements ShouldQueue
{
	use Queueable;

	public function __construct(public string $inside = '')
	{
	}

	public function handle(): void
	{
		match ($this->inside) {
			'funnel' => Cache::funnel('api')->limit(1)->releaseAfter(3600)->then($this->work(...)),
			'memo' => Cache::memo()->funnel('api')->limit(1)->releaseAfter(3600)->then($this->work(...)),
			'lock' => Cache::lock('slow')->get($this->work(...)),
			'' => $this->work(),
		};
	}

	private function work(): void
	{
		try {
			posix_kill(getmypid(), SIGALRM);
			sleep(50);
		} catch (TimeoutExceededException) {
			Channel::say('going on');
			Channel::await('go');
		}
	}
}
