<?php

/* FencedJobSkipped in the payload of a queued listener. It contains the job, which may be encrypted. */

declare(strict_types=1);

use Illuminate\Contracts\Queue\ShouldBeEncrypted;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Events\FencedJobSkipped;
use RedisLock\Laravel\Fenced;

require __DIR__ . '/../applications.inc';

class PlainJob implements ShouldQueue
{
	use Queueable;

	public function __construct(public int $cents)
	{
	}

	public function handle(): void
	{
	}
}

final class SecretJob extends PlainJob implements ShouldBeEncrypted
{
}

final class SkipListener implements ShouldQueue
{
	public static array $seen = [];

	public string $queue = 'listeners';

	public function handle(FencedJobSkipped $event): void
	{
		self::$seen[] = [$event->job::class, $event->job->cents, $event->lock, $event->outcome];
	}
}

function start(string $socket): void
{
	laravel_application($socket)['config']->set('app.key', str_repeat('k', 32));
}

function write(string $socket): void
{
	start($socket);
	Event::listen(FencedJobSkipped::class, SkipListener::class);
	same(true, Cache::lock('a', 600)->get(), 'acquired');
	foreach ([new PlainJob(1), new SecretJob(2)] as $job) {
		dispatch($job->through([(new Fenced('a'))->dontRelease()]));
		Artisan::call('queue:work', ['--once' => true, '--sleep' => 0]);
	}
	same(2, Queue::size('listeners'), 'the events are queued');
}

function read(string $socket): void
{
	start($socket);
	Artisan::call('queue:work', ['--queue' => 'listeners', '--stop-when-empty' => true, '--sleep' => 0]);
	same([['PlainJob', 1, 'a', 'deleted'], ['SecretJob', 2, 'a', 'deleted']], SkipListener::$seen, 'both arrive whole');
}
