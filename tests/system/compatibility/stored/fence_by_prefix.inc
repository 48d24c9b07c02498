<?php
/* The rows that fenced writes keep for each prefix. Both frameworks get a row's key from redislock/pdo. */
declare(strict_types=1);

use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;

require __DIR__ . '/../applications.inc';

final class Import
{
	use Illuminate\Bus\Queueable;

	public function handle(): void
	{
		DB::table('imports')->increment('runs');
	}
}

function start(string $socket, string $database): void
{
	laravel_application($socket)['config']->set([
		'database.default' => 'sqlite',
		'database.connections.sqlite' => ['driver' => 'sqlite', 'database' => $database],
		'redislock.fence_by_prefix' => true,
	]);
}

/** The second is so long that its key is a hash. */
function names(): array
{
	return ['import', str_repeat('ü', 510)];
}

function import(string $name): void
{
	(new Fenced($name))->fenceWrites()->handle(new Import(), fn (Import $job) => $job->handle());
}

function rows(): array
{
	return DB::table(FenceGuard::DEFAULT_TABLE)->orderBy('resource')->pluck('resource')->map(bin2hex(...))->all();
}

function write(string $socket): array
{
	start($socket, $database = tempnam(getenv('TEST_WORK'), 'fences'));
	Schema::create(DB::getPdo());
	DB::unprepared('CREATE TABLE imports (runs int); INSERT INTO imports VALUES (0)');
	array_map(import(...), names());
	same([], array_intersect(rows(), array_map(bin2hex(...), names())), 'the rows are not those of the bare names');
	return [$database, rows()];
}

function read(string $socket, array $written): void
{
	start($socket, $written[0]);
	array_map(import(...), names());
	same([4, $written[1]], [DB::table('imports')->value('runs'), rows()], 'the jobs go on in the same rows');
	DB::table(FenceGuard::DEFAULT_TABLE)->whereRaw('length(resource) > 0')->update(['fence' => FenceGuard::MAX_FENCE]);
	foreach (names() as $name) {
		throws(StaleFenceException::class, fn () => import($name), 'a larger fence in such a row refuses the job');
	}
}
