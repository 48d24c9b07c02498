<?php
declare(strict_types=1);

namespace App;

use Illuminate\Console\Command;
use Illuminate\Contracts\Console\Isolatable;
use Illuminate\Support\Facades\Schedule;

/** The tasks of TaskLeaseTest. Each appends its process id to the file of its name, and runs while that file exists. */
final class Task extends Command implements Isolatable
{
	protected $signature = 'test:task {name}';

	public function handle(): void
	{
		self::work($this->argument('name'));
	}

	public static function schedule(string $name): void
	{
		$event = str_contains($name, 'closure')
			? Schedule::call(static fn () => self::work($name))->name($name)
			: Schedule::command("test:task $name")->createMutexNameUsing($name);
		$event->withoutOverlapping(str_contains($name, 'expiring') ? 0.1 : 1440);
		if (str_contains($name, 'background')) {
			$event->runInBackground();
		}
		if (str_contains($name, 'single')) {
			$event->onOneServer();
		}
		// As Laravel 13 does.
		$event->before(static function () use ($event): void {
			pcntl_async_signals(true);
			pcntl_signal(SIGUSR1, static function () use ($event): void {
				$event->mutex->forget($event);
				posix_kill(getmypid(), SIGKILL);
			});
		});
	}

	private static function work(string $name): void
	{
		$file = getenv('TEST_TASK_FOLDER') . "/$name";
		file_put_contents($file, getmypid() . ' ' . posix_getppid() . "\n", FILE_APPEND);
		while (file_exists($file)) {
			usleep(20_000);
		}
	}
}
