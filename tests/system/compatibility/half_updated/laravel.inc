<?php

/* Two jobs with Fenced and one try each, and a worker for them. */

declare(strict_types=1);

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;

require __DIR__ . '/../applications.inc';

final class Payment implements ShouldQueue
{
	use Queueable;

	public static int $started = 0;

	public function middleware(): array
	{
		return [(new Fenced('account'))->onStore('redis')];
	}

	public function handle(): void
	{
		self::$started++;
	}
}

function send(string $socket): void
{
	laravel_application($socket);
	Payment::dispatch();
	Payment::dispatch();
}

/** @param string $cache the driver of the default store, which a worker reads before its first job */
function work(string $socket, string $cache): array
{
	$app = laravel_application($socket);
	$app['config']->set('cache.default', $cache === 'redislock' ? 'redis' : $cache);
	$errors = [];
	$app->make(ExceptionHandler::class)->reportable(function (Throwable $error) use (&$errors): bool {
		$errors[] = $error->getMessage();
		return false;
	});
	try {
		Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0]);
	} catch (Throwable $error) {
		$errors[] = $error->getMessage();
	}
	return ['started' => Payment::$started, 'queued' => Queue::size(), 'errors' => $errors];
}
