<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Database\DatabaseManager;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\QueryException;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Teams\Arguments;
use RedisLock\Laravel\Tests\Teams\Person;
use RedisLock\Laravel\Tests\Teams\Profile;
use RedisLock\Laravel\Tests\Teams\Team;
use RedisLock\Laravel\Tests\Teams\Teams;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Tests\Support\HostileTexts;
use RuntimeException;

require_once __DIR__ . '/../Teams/load.php';

/** Which objects the reload touches, and where it reads. ReloadPropertyTest covers what it does to them. */
final class ReloadTest extends DatabaseTestCase
{
	private const INCREMENT = 'UPDATE counters SET n = n + 10';

	/** Off where a tenant has no fence table, or the transaction cannot write to it. */
	private bool $fences = true;

	public function testTheDatabaseWinsWhereItsColumnHasChanged(): void
	{
		$this->useTeams('sqlite');
		$team = $this->seenAfter(Team::find(1), function (Team $team): void {
			$team->n++;
			$team->name = 'mine';
			$this->write('UPDATE teams SET n = 10');
		});
		$this->assertSame([10, ['name' => 'mine']], [$team->n, $team->getDirty()]);
	}

	public function testAnotherFormOfTheSameValueIsNoChange(): void
	{
		$this->useDatabase('pgsql');
		DB::unprepared("ALTER TABLE counters ADD bytes BYTEA DEFAULT 'abc', ADD price NUMERIC(5, 2)");
		$counter = $this->seenAfter(Counter::find(1), static function (Counter $counter): void {
			$counter->forceFill(['price' => 5])->save();
			$counter->forceFill(['price' => 6, 'bytes' => 'mine']);
		});
		$this->assertSame(['bytes' => 'mine', 'price' => 6], $counter->getDirty());

		$counter = $this->seenAfter(Counter::find(1), fn () => $this->write("UPDATE counters SET bytes = 'new'"));
		$this->assertSame('new', stream_get_contents($counter->bytes));
	}

	public function testARelationThatTheJobHasSetStaysUnlessItIsNull(): void
	{
		$this->useTeams('sqlite');
		$team = $this->seenAfter(Team::find(1), static fn (Team $team) => $team->setRelations([
			'profile' => null,
			'owner' => Person::find('c'),
			'draft' => new Profile(['bio' => 'unsaved']),
			'planMate' => null,
		]));
		$seen = [$team->profile->bio, $team->owner->id, $team->draft->bio, $team->planMate];
		$this->assertSame(['old', 'c', 'unsaved', null], $seen);

		$team = $this->seenAfter(Team::find(1), static fn (Team $team) => $team->load([
			'draft' => static fn ($query) => $query->where('id', 0),
		]));
		$this->assertNull($team->draft?->bio, 'the condition stays');
	}

	public function testAQueuedRelationKeepsTheConditionOfTheJobsMiddleware(): void
	{
		$this->useDatabase('sqlite');
		$this->write("INSERT INTO notes VALUES (1, 'open 1', 1), (2, 'private', 1)");
		$counter = $this->seenAfter(Counter::with('notes')->find(1), fn (Counter $counter) => [
			$counter->load(['notes' => static fn ($notes) => $notes->where('body', 'like', 'open%')]),
			$this->write("INSERT INTO notes VALUES (3, 'open 2', 1)"),
		]);
		$this->assertSame([1, 3], $counter->notes->modelKeys());

		$counter = $this->seenAfter(Counter::with('notes')->find(1), static fn (Counter $counter) =>
			$counter->load(['notes' => static fn ($notes) => $notes->whereKey(2)])->unsetRelation('notes')->notes);
		$this->assertSame([1, 2, 3], $counter->notes->modelKeys(), 'unless it has loaded the relation again');

		$counter = $this->seenAfter(Counter::with('notes')->find(1), static fn (Counter $counter) => with(
			$counter->notes,
			fn ($all) => $counter->load(['notes' => fn ($notes) => $notes->whereKey(2)])->setRelation('notes', $all),
		));
		$this->assertSame([1, 2, 3], $counter->notes->modelKeys(), 'or has put the old list back');

		$note = $this->seenAfter(Note::with('counter')->find(1), fn (Note $note) => [
			$note->load(['counter' => static fn ($counter) => $counter->withoutGlobalScopes()]),
			$this->write(self::INCREMENT),
		]);
		$this->assertSame(10, $note->counter->n, 'a single model');
	}

	public function testAnEarlyRelationFollowsARowThatHasMovedToAnotherParent(): void
	{
		$this->useTeams('sqlite');
		$teams = $this->seenAfter(Team::orderBy('id')->get(), fn ($teams) => [
			$teams->load('profile'),
			$this->write('UPDATE profiles SET team_id = 2'),
		]);
		$this->assertSame([null, 1], [$teams[0]->profile, $teams[1]->profile->id]);
	}

	public function testOtherObjectsAreReloadedOnlyIfTheyCannotBeToldApart(): void
	{
		$this->useDatabase('sqlite');
		$senders = Counter::find(1);
		$data = $this->seenAfter(new Arguments([$senders, new \stdClass()]), function ($data) use ($senders): void {
			// As a service of the container, with the user who is logged in.
			$data->all()[1]->user = $senders;
			$this->write(self::INCREMENT);
		});
		$this->assertSame([10, 10], [$data->all()[0]->n, $senders->n]);

		$twins = new Arguments([$senders, [clone $senders]]);
		$data = $this->seenAfter($twins, fn () => $this->write(self::INCREMENT));
		$this->assertSame([20, 10], [$data->all()[0]->n, $data->all()[1][0]->n], 'a snapshot that equals the model');

		$first = new ScriptedJob(fn ($job) => $job->data[0]->n, [new Fenced('a')], [$senders]);
		Bus::chain([$first, new ScriptedJob(fn () => null, [], $senders)])->dispatch();
		$this->runNextJob();
		$this->assertSame(10, ScriptedJob::$result, 'a snapshot of a row that a later job of the chain names');
	}

	public function testADeletedMemberThatCannotBeDroppedFailsTheAttempt(): void
	{
		$this->useDatabase('sqlite');
		$toArray = function ($job, $next) {
			$job->data = $job->data->all();
			$this->write('DELETE FROM counters WHERE id = 2');
			return $next($job);
		};
		$this->expectExceptionObject(new RuntimeException('Counter 2 was deleted while the job waited'));
		$this->runSynchronously(fn () => null, [$toArray, new Fenced('a')], Counter::all());
	}

	#[TestWith(['sqlite', 'purge', true])]
	#[TestWith(['sqlite', 'default', true])]
	#[TestWith(['sqlite', 'prefix', false])]
	#[TestWith(['sqlite', 'name in the model', false])]
	#[TestWith(['pgsql', 'reconnect', false])]
	#[TestWith(['pgsql', 'purge', true])]
	#[TestWith(['pgsql', 'SET search_path', false])]
	#[TestWith(['pgsql', 'set_config', false])]
	#[TestWith(['pgsql', 'SET LOCAL', false])]
	#[TestWith(['mysql', 'purge', true])]
	#[TestWith(['mysql', 'USE', false])]
	public function testAfterATenantSwitchAModelIsFromItsOwnDatabase(string $kind, string $how, bool $reloads): void
	{
		$this->useDatabase($kind);
		$switch = $this->tenantSwitch($how);
		$class = $how === 'name in the model' ? TenantCounter::class : Counter::class;
		DB::table('notes')->insert(['body' => 'central', 'counter_id' => 1]);
		// The second job finds a connection that was switched back.
		foreach ([10, 20] as $expected) {
			$toTenant = function ($job, $next) use ($switch) {
				$switch(true);
				$this->write(self::INCREMENT);
				return $next($job);
			};
			$look = fn ($job) => [$job->data->n, $job->data->notes->pluck('body')->all(), $class::find(1)->n];
			$seen = $this->runSynchronously($look, [$toTenant, $this->lockOn('a')], $class::with('notes')->find(1));
			$switch(false);
			$this->assertSame([$reloads ? $expected : $expected - 10, ['central'], 77], $seen);
		}
		$this->assertSame($reloads ? 0 : 2, substr_count($this->log(), 'Counter was not reloaded'));
	}

	#[TestWith(['sqlite', 'purge'])]
	#[TestWith(['sqlite', 'prefix'])]
	#[TestWith(['pgsql', 'reconnect'])]
	public function testAJobThatChoosesItsTenantWhileItIsUnserialized(string $kind, string $how): void
	{
		$this->useDatabase($kind);
		$switch = $this->tenantSwitch($how);
		Waking::$callback = static fn () => $switch(true);
		$data = $this->seenAfter([new Waking(), new Arguments([Counter::find(1)])], fn () => [
			Counter::query()->increment('n', 10),
		]);
		$this->assertSame([87, ''], [$data[1]->all()[0]->n, $this->log()]);
	}

	public function testWhatTheJobHasReadFromTheTenantStays(): void
	{
		$this->useDatabase('sqlite');
		$switch = $this->tenantSwitch('purge');
		DB::table('notes')->insert(['body' => 'central', 'counter_id' => 1]);
		foreach ([true, false] as $staysWithTenant) {
			$note = $this->seenAfter(Note::find(1), fn ($note) => [
				$switch(true),
				$note->counter,
				$switch($staysWithTenant),
			]);
			$switch(false);
			$this->assertSame(77, $note->counter->n);
		}
		$both = $this->seenAfter(Counter::whereKey(1)->get(), fn ($counters) => [
			$switch(true),
			$counters->push(Counter::find(1)),
		]);
		$this->assertSame([0, 77], $both->pluck('n')->all());
		$this->assertSame(3, substr_count($this->log(), 'Counter was not reloaded'));
	}

	public function testASwitchOnAConnectionThatTheRestorationHasOpened(): void
	{
		$this->useDatabase('sqlite');
		$switch = $this->tenantSwitch('purge');
		Event::listen(JobProcessing::class, static fn () => DB::purge());
		$counter = $this->seenAfter(Counter::find(1), fn () => [$switch(true), $this->write(self::INCREMENT)]);
		$this->assertSame(10, $counter->n);
	}

	public function testASecondConnectionIsNotOpenedIfItMightShowOtherRows(): void
	{
		$this->useDatabase('sqlite');
		$switch = $this->tenantSwitch('purge');
		foreach ([fn () => DB::beginTransaction(), fn () => DB::setTablePrefix('t_')] as $before => $prepare) {
			$prepare();
			$counter = Counter::find(1);
			$seen = $this->seenAfter($counter, fn () => [$switch(true), $this->write(self::INCREMENT)]);
			$switch(false);
			$this->assertSame($counter->n, $seen->n);
			$this->assertSame($before + 1, substr_count($this->log(), 'Counter was not reloaded'));
		}
	}

	public function testTheWatchEndsWhenTheJobBeginsToUseItsDatabase(): void
	{
		$this->useDatabase('sqlite');
		$look = static fn () => [
			with(Model::getConnectionResolver(), static fn (DatabaseManager $manager) => $manager->getConnections()),
			Counter::count() + Note::count(),
			Model::getConnectionResolver(),
		];
		foreach ([7, Counter::find(1)] as $data) {
			$this->assertSame([DB::getConnections(), 2, $this->app['db']], $this->runSynchronously($look, [], $data));
		}
	}

	public function testASwitchBeforeTheRestorationNeedsNoSecondConnection(): void
	{
		$this->useDatabase('sqlite');
		$switch = $this->tenantSwitch('purge');
		Event::listen(JobProcessing::class, static fn () => [Counter::find(1), $switch(true)]);
		$counter = $this->seenAfter(Counter::find(1), static function () use ($switch): void {
			$switch(true);
			DB::update(self::INCREMENT);
			DB::enableQueryLog();
		});
		$this->assertSame([87, 1], [$counter->n, count(DB::getQueryLog())]);
	}

	public function testAModelStaysWithAWarningIfItsDatabaseIsUncertain(): void
	{
		$this->useDatabase('pgsql');
		$switch = $this->tenantSwitch('SET search_path');
		$cases = [
			'its table was read in both' => fn () => $this->seenAfter(Counter::find(1), fn () => [
				$switch(true),
				Counter::find(1),
			]),
			'it was read in a transaction' => fn () =>
				DB::transaction(fn () => $this->seenAfter(Counter::find(1), fn () => $switch(true))),
			'it was read between two locks' => fn () => $this->runSynchronously(fn ($job) => $job->data, [
				$this->lockOn('a'),
				static fn ($job, $next) => [$switch(true), Counter::find(1), $next($job)],
				$this->lockOn('b'),
			], Counter::find(1)),
			'it chooses its table' => fn () =>
				$this->seenAfter(TenantCounter::find(1), fn () => config(['tenant.table' => 'tenant.counters'])),
		];
		foreach (array_keys($cases) as $before => $case) {
			$this->assertSame(0, $cases[$case]()->n, $case);
			$this->assertSame($before + 1, substr_count($this->log(), 'Counter was not reloaded'), $case);
			$switch(false);
		}
	}

	public function testADriverOfTheApplicationsOwnIsNotOpenedASecondTime(): void
	{
		$this->useDatabase('sqlite');
		$switch = $this->tenantSwitch('purge');
		DB::extend('own', fn ($config, $name) => app('db.factory')->make(['driver' => 'sqlite'] + $config, $name));
		config(['database.connections.main.driver' => 'own']);
		$switch(false);
		$this->assertSame(10, $this->seenAfter(Counter::find(1), fn () => $this->write(self::INCREMENT))->n);
		$this->assertSame(10, $this->seenAfter(Counter::find(1), fn () => $switch(true))->n);
		$this->assertStringContainsString('Counter was not reloaded', $this->log());
	}

	#[TestWith(['mysql', 'REPEATABLE READ', false])]
	#[TestWith(['mysql', 'REPEATABLE READ', true])]
	#[TestWith(['pgsql', 'READ COMMITTED', true])]
	#[TestWith(['pgsql', 'REPEATABLE READ', false])]
	#[TestWith(['pgsql', 'REPEATABLE READ', true])]
	public function testInACallersTransactionTheRowIsCurrentOrRefused(string $kind, string $level, bool $fenced): void
	{
		$this->useDatabase($kind, ['isolation_level' => $level]);
		$write = function (string $sql) use ($kind): void {
			if ($kind === 'mysql' && $sql === self::INCREMENT) {
				$this->recordEarlierHolder();
			}
			$this->write($sql);
		};
		$run = fn (string $sql) => DB::transaction(function () use ($sql, $fenced, $write) {
			DB::table('notes')->insert(['body' => "uncommitted $sql", 'counter_id' => 1]);
			$seen = $this->runSynchronously(
				fn ($job) => [$job->data->n, $job->data->notes->count()],
				[fn ($job, $next) => [$write($sql), $next($job)], (new Fenced('a'))->fenceWrites($fenced)],
				Counter::with('notes')->find(1),
			);
			DB::enableQueryLog();
			Counter::find(2);
			$this->assertStringEndsWith('limit 1', last(DB::getQueryLog())['query'], 'the next read takes no lock');
			return $seen;
		});
		$this->assertSame([0, 1], $run(self::INCREMENT . ' WHERE id = 2'));
		if (Teams::refusesChangedRows() || [$kind, $level] === ['pgsql', 'REPEATABLE READ']) {
			$this->expectException(QueryException::class);
			$this->expectExceptionMessageMatches('/could not serialize access|Record has changed/');
		}
		$this->assertSame([10, 2], $run(self::INCREMENT));
	}

	public function testAQuotedTextDoesNotKeepTheReloadInMysqlsSnapshot(): void
	{
		$this->useDatabase('mysql', ['isolation_level' => 'REPEATABLE READ']);
		foreach (['harmless' => HostileTexts::HARMLESS] + HostileTexts::all() as $name => $text) {
			SearchedCounter::$literal = DB::getPdo()->quote(mb_scrub($text));
			$this->write('UPDATE counters SET n = 0');
			$holder = fn () => [$this->recordEarlierHolder(), $this->write(self::INCREMENT)];
			$run = fn () => $this->seenAfter(SearchedCounter::find(1), $holder)->n;
			$seen = rescue(fn () => DB::transaction($run), fn ($problem) => $problem->errorInfo[1] ?? $problem, false);
			// The error 1020 is "Record has changed since last read".
			$this->assertSame(Teams::refusesChangedRows() ? 1020 : 10, $seen, "$name, in a literal of a scope");
		}
	}

	public function testAReadOnlyTransactionWorks(): void
	{
		$this->fences = false;
		foreach (['pgsql' => 'SET SESSION CHARACTERISTICS AS', 'mysql' => 'SET SESSION'] as $kind => $set) {
			DB::purge('main');
			$this->useDatabase($kind);
			DB::unprepared("$set TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY");
			$this->assertSame(0, DB::transaction(fn () => $this->seenAfter(Counter::find(1), fn () => null))->n);
		}
	}

	public function testWithoutEventsTheModelsAreReloadedAllTheSame(): void
	{
		$this->useDatabase('sqlite');
		$run = fn () => $this->seenAfter(Counter::find(1), fn () => $this->write(self::INCREMENT))->n;
		$this->assertSame([10, 20], [Model::withoutEvents($run), Event::fakeFor($run)]);
	}

	public function testTheLayoutOfThePayloadDoesNotMatter(): void
	{
		$this->useDatabase('sqlite');
		$fire = function (string $key, Closure $encode, mixed $data): mixed {
			$write = fn ($job, $next) => [$this->write(self::INCREMENT), $next($job)];
			$job = new ScriptedJob(fn ($job) => $job->data->n ?? 'ran', [$write, new Fenced('a')], $data);
			$body = ['job' => OwnHandler::class . '@call', 'data' => [$key => $encode($job)]];
			event(new JobProcessing('sync', $queued = new SyncJob($this->app, json_encode($body), 'sync', 'sync')));
			$queued->fire();
			return ScriptedJob::$result;
		};
		$this->assertSame(10, $fire('command', serialize(...), Counter::find(1)), 'no commandName');
		$this->assertSame(20, $fire('command', fn ($job) => serialize((object) ['in' => $job]), Counter::find(1)));
		foreach ([30 => 'command', 50 => 'other'] as $before => $key) {
			$encode = static fn ($job) => base64_encode(serialize($job));
			$this->assertSame('ran', $fire($key, $encode, 7));
			$this->assertSame($before + 10, $fire($key, $encode, Counter::find(1)));
			$this->assertNull($this->store()->client()->inspect('a')['token'] ?? null);
		}
	}

	public function testAnApplicationsUnitTestNeedsNoPayload(): void
	{
		$this->useDatabase('sqlite');
		$job = (new ScriptedJob(fn () => null, [], Counter::find(1)))->withFakeQueueInteractions();
		$this->assertSame('ran', (new Fenced('a'))->handle($job, fn () => 'ran'));
	}

	private function useTeams(string $kind): void
	{
		$this->useDatabase($kind);
		Teams::create();
		Teams::fill();
	}

	/** @return Closure(bool): mixed to the tenant, whose counters are at 77 and have no notes, or back */
	private function tenantSwitch(string $how): Closure
	{
		$tables = static fn (string $prefix): string =>
			"CREATE TABLE {$prefix}notes (id INT, body TEXT, counter_id INT); "
				. "CREATE TABLE {$prefix}counters (id INT, n INT); INSERT INTO {$prefix}counters VALUES (1, 77)";
		$this->fences = in_array($how, ['purge', 'reconnect', 'default', 'name in the model', 'USE']);
		[$central, $tenant] = [$this->database, new CounterDatabase($this->database->kind)];
		$tenant->pdo->exec('DROP TABLE counters; ' . $tables(''));
		$this->write($central->kind === 'pgsql' ? 'CREATE SCHEMA tenant; ' . $tables('tenant.') : $tables('t_'));
		config(['database.connections.second' => $tenant->settings()]);
		$name = static fn (bool $on): string => $on ? $tenant->name : $central->name;
		$schema = static fn (bool $on): string => $on ? 'tenant' : 'public';
		return static fn (bool $on) => match ($how) {
			'purge', 'reconnect' => [config(['database.connections.main.database' => $name($on)]), DB::$how()],
			'default' => DB::setDefaultConnection($on ? 'second' : 'main'),
			'name in the model' => config(['tenant.connection' => $on ? 'second' : 'main']),
			'prefix' => DB::setTablePrefix($on ? 't_' : ''),
			'SET search_path' => DB::statement("SET search_path TO {$schema($on)}"),
			'set_config' => DB::select("select set_config('search_path', ?, false)", [$schema($on)]),
			'SET LOCAL' => $on ? [DB::beginTransaction(), DB::statement("SET LOCAL SCHEMA 'tenant'")] : DB::commit(),
			'USE' => DB::unprepared("USE {$name($on)}"),
		};
	}

	private function lockOn(string $name): Fenced
	{
		return (new Fenced($name))->fenceWrites($this->fences);
	}

	private function write(string $sql): void
	{
		$this->database->pdo->exec($sql);
	}

	private function log(): string
	{
		return (string) @file_get_contents($this->environment()['TEST_LOG']);
	}

	private function seenAfter(mixed $data, Closure $earlierMiddleware): mixed
	{
		$earlier = static fn ($job, $next) => [$earlierMiddleware($job->data), $next($job)];
		return $this->runSynchronously(fn ($job) => $job->data, [$earlier, $this->lockOn('a')], $data);
	}
}

class TenantCounter extends Counter
{
	public function getConnectionName()
	{
		return config('tenant.connection', 'main');
	}

	public function getTable()
	{
		return config('tenant.table', 'counters');
	}

	public function getForeignKey()
	{
		return 'counter_id';
	}
}

class Waking
{
	public static Closure $callback;

	public function __wakeup(): void
	{
		(self::$callback)();
	}
}

class SearchedCounter extends Counter
{
	public static string $literal;

	protected $table = 'counters';

	public function newQueryWithoutScopes()
	{
		return parent::newQueryWithoutScopes()->whereRaw(self::$literal . " <> ''");
	}
}

class OwnHandler extends CallQueuedHandler
{
	protected function getCommand(array $data)
	{
		$command = reset($data);
		$job = unserialize(str_starts_with($command, 'O:') ? $command : base64_decode($command));
		return $job->in ?? $job;
	}
}
