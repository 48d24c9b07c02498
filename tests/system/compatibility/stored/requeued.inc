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

	/** A writer may use up the first for the held lock. */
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

/** @return array{string, list<string>} the database, and the forms of Fenced that this version has */
function write(string $socket): array
{
	start($socket, $database = tempnam(getenv('TEST_WORK'), 'runs'));
	Schema::create(DB::getPdo());
	DB::statement('CREATE TABLE runs (form text)');
	$holdsSlot = method_exists(Fenced::class, 'run');
	$writes = method_exists(Fenced::class, 'writes');
	$forms = array_filter([
		'atMost' => $holdsSlot ? (new Fenced('slots'))->atMost(1) : null,
		'plain' => new Fenced('a'),
		'waitFor' => $writes ? Fenced::writes('a')->waitFor(0) : null,
		'writes' => $writes ? Fenced::writes('a') : null,
	]);
	$lock = Cache::lock('a', 600);
	same(true, $lock->get(), 'acquired');
	$requeue = static function () use ($forms): void {
		foreach ($forms as $form => $fenced) {
			dispatch((new WaitingJob($form))->through([$fenced->releaseAfter(600, 600)]));
			Artisan::call('queue:work', ['--once' => true, '--sleep' => 0]);
		}
	};
	if ($holdsSlot) {
		(new Fenced('slots'))->atMost(1)->run($requeue);
	} else {
		$requeue();
	}
	same([count($forms), 0], [Queue::size(), DB::table('runs')->count()], 'the jobs wait');
	$lock->release();
	return [$database, array_keys($forms)];
}

function read(string $socket, array $written): void
{
	[$database, $forms] = $written;
	start($socket, $database);
	Carbon::setTestNow(Carbon::now()->addSeconds(700));
	Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0]);
	$runs = DB::table('runs')->orderBy('form')->pluck('form')->all();
	same([$forms, 0], [$runs, Queue::size()], 'each job has run once');
}
