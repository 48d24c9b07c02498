<?php

/* Laravel jobs that one version has put back onto the queue, because their lock was held. The other runs each once. */

declare(strict_types=1);

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Carbon;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;
use RedisLock\Pdo\Schema;

require __DIR__ . '/../applications.inc';

final class WaitingJob implements ShouldQueue
{
	use Queueable;

	/** Version 1.9.3 uses the first for the held lock. */
	public int $tries = 2;

	public function __construct(private string $form)
	{
	}

	public function handle(): void
	{
		DB::table('runs')->insert(['form' => $this->form]);
	}
}

function start(string $socket, string $database): void
{
	laravel_application($socket)['config']->set([
		'database.default' => 'sqlite',
		'database.connections.sqlite' => ['driver' => 'sqlite', 'database' => $database],
	]);
}

function write(string $socket): string
{
	start($socket, $database = tempnam(getenv('TEST_WORK'), 'runs'));
	Schema::create(DB::getPdo());
	DB::statement('CREATE TABLE runs (form text)');
	$forms = [
		'atMost' => (new Fenced('slots'))->atMost(1),
		'plain' => new Fenced('a'),
		'waitFor' => Fenced::writes('a')->waitFor(0),
		'writes' => Fenced::writes('a'),
	];
	$lock = Cache::lock('a', 600);
	same(true, $lock->get(), 'acquired');
	(new Fenced('slots'))->atMost(1)->run(static function () use ($forms): void {
		foreach ($forms as $form => $fenced) {
			dispatch((new WaitingJob($form))->through([$fenced->releaseAfter(600, 600)]));
			Artisan::call('queue:work', ['--once' => true, '--sleep' => 0]);
		}
	});
	same([4, 0], [Queue::size(), DB::table('runs')->count()], 'the jobs wait');
	$lock->release();
	return $database;
}

function read(string $socket, string $database): void
{
	start($socket, $database);
	Carbon::setTestNow(Carbon::now()->addSeconds(700));
	Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0]);
	$runs = DB::table('runs')->orderBy('form')->pluck('form')->all();
	same([['atMost', 'plain', 'waitFor', 'writes'], 0], [$runs, Queue::size()], 'each job has run once');
}
