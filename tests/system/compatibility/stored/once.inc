<?php
/* The ids of once(). Since 1.4.0 an id can lack a fence or have a mark. */
declare(strict_types=1);

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Writes\UnfinishedException;

require __DIR__ . '/../applications.inc';

final class Booking implements ShouldQueue
{
	use Queueable;

	public function __construct(private string $id, private bool $releases = false, private bool $writes = true)
	{
	}

	public function middleware(): array
	{
		return [Fenced::writes('bookings')];
	}

	public function handle(): void
	{
		Fenced::once($this->id, function (): void {
			if ($this->writes) {
				book();
			}
			if ($this->releases) {
				$this->release();
			}
		});
	}
}

/** Its middleware travels in the payload. Fenced::writes() stores another wait in 1.3.0 than in later versions. */
final class QueuedBooking implements ShouldQueue
{
	use Queueable;

	public function handle(): void
	{
		Fenced::once('queued', book(...));
	}
}

function start(string $socket, string $database): void
{
	laravel_application($socket)['config']->set([
		// The skip of "released" is reported.
		'logging.default' => 'null',
		'database.default' => 'sqlite',
		'database.connections.sqlite' => ['driver' => 'sqlite', 'database' => $database],
	]);
}

function book(): void
{
	DB::table('bookings')->increment('n');
}

function withoutLock(string $id): void
{
	if (class_exists(Once::class)) {
		Once::run($id, book(...));
	} else {
		dispatch_sync(new Booking($id));
	}
}

function write(string $socket): array
{
	start($socket, $database = tempnam(getenv('TEST_WORK'), 'ids'));
	Schema::create(DB::getPdo());
	DB::unprepared('CREATE TABLE bookings (n int); INSERT INTO bookings VALUES (0)');
	dispatch_sync(new Booking('fenced'));
	foreach (['released' => true, 'gave up' => false, 'resolved' => false] as $id => $writes) {
		try {
			dispatch_sync(new Booking($id, releases: true, writes: $writes));
		} catch (UnfinishedException) {
			// Since 2.0.0, the job stops after its commit.
		}
	}
	withoutLock('without a lock');
	dispatch((new QueuedBooking())->through([Fenced::writes('bookings')]));
	$marks = DB::table('redislock_fences')->where('checks', '<', 0)->count();
	same(class_exists(Once::class) ? 3 : 0, $marks, 'the ids of the released jobs are marked');
	if (resolveMark('resolved')) {
		// Versions 1.5 to 1.9 give a weaker mark to a callback that has written.
		$isWeaker = DB::table('redislock_fences')->where('checks', -4)->exists();
		return [$database, $isWeaker ? ['gave up'] : ['released', 'gave up']];
	}
	return [$database, $marks === 0 ? [] : ['released', 'gave up', 'resolved']];
}

/** False before 1.5.0. */
function resolveMark(string $id): bool
{
	if (!isset(Artisan::all()['redislock:once'])) {
		return false;
	}
	same(0, Artisan::call('redislock:once', ['id' => $id, '--resolve' => true, '--force' => true]), "resolves $id");
	return true;
}

function read(string $socket, array $written): void
{
	[$database, $unfinished] = $written;
	start($socket, $database);
	same(0, Artisan::call('redislock:clean-up'), 'the clean-up accepts the rows');
	foreach (['fenced', 'released', 'gave up', 'resolved', 'without a lock', 'new'] as $id) {
		if (in_array($id, $unfinished, true)) {
			throws(UnfinishedException::class, static fn () => withoutLock($id), "the mark of $id is read");
			resolveMark($id);
		}
		dispatch_sync(new Booking($id));
		withoutLock($id);
	}
	same(4, DB::table('bookings')->value('n'), 'only the new id runs');
	Artisan::call('queue:work', ['--once' => true, '--sleep' => 0]);
	same(5, DB::table('bookings')->value('n'), 'the queued job runs with its middleware');
}
