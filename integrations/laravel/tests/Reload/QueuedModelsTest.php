<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use App\Models\Note;
use Closure;
use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Contracts\Queue\ShouldBeEncrypted;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Casts\AsArrayObject;
use Illuminate\Database\Eloquent\Collection as Rows;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Notifications\AnonymousNotifiable;
use Illuminate\Notifications\Notification;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\InvalidPayloadException;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\SerializesModels;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Crypt;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Schema;
use Laravel\SerializableClosure\Serializers\Signed;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Tests\Support\HostileTexts;

/** The previous holder writes after the queue has restored a job's models, and before the job has the lock. */
final class QueuedModelsTest extends DatabaseTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		PreviousHolder::$sql = 'UPDATE counters SET n = n + 1';
	}

	public function testModelsWhereverTheySitInThePayload(): void
	{
		Event::listen(Carrier::class, CarrierListener::class);
		$senders = [
			'property' => fn ($counter) => $this->send(fn ($job) => $job->data->n, $counter),
			'collection' => fn () => $this->send(fn ($job) => $job->data[1]->n, Counter::orderBy('id')->get()),
			'private property of an object in an array' => fn ($counter) =>
				$this->send(fn ($job) => $job->data['in'][0]->counter()->n, ['in' => collect([new Carrier($counter)])]),
			'encrypted' => fn ($counter) =>
				Queue::push(new EncryptedJob(fn ($job) => $job->data->n, self::middleware(), $counter)),
			'no InteractsWithQueue' => fn ($counter) => Queue::push(new BareJob($counter)),
			'event of a listener' => fn ($counter) => event(new Carrier($counter)),
			'notification' => fn ($counter) => (new AnonymousNotifiable())->notify(new CounterNotification($counter)),
			'closure' => function ($counter): void {
				$closure = static fn () => ScriptedJob::$result = $counter->n;
				dispatch($closure)->through(self::middleware());
			},
		];
		foreach ($senders as $where => $send) {
			$send(Counter::find(1));
			$this->runNextJob();
			$this->assertSame($this->column('SELECT n FROM counters WHERE id = 1'), [ScriptedJob::$result], $where);
		}
		$this->assertSame(count($senders), ScriptedJob::$result);
	}

	public function testEqualMentionsOfARowAreReadOnce(): void
	{
		$lines = array_map(static fn () => new Carrier(Counter::find(1)), range(1, 20));
		$this->send(fn ($job) => array_sum(array_map(fn ($line) => $line->counter()->n, $job->data)), $lines);
		$reads = 0;
		Counter::retrieved(static function () use (&$reads): void {
			$reads++;
		});
		$this->runNextJob();
		$this->assertSame([20, 21], [ScriptedJob::$result, $reads]);
	}

	/** Each way in takes the text, and its job reports the counter and the number of its notes. */
	public static function waysIn(): iterable
	{
		$job = static fn (mixed $text, string $class = ScriptedJob::class) => new $class(
			static fn ($job) => self::describe($job->data[1]->counter()),
			self::middleware(),
			[$text, new Carrier(Counter::with('notes')->find(1))],
		);
		$own = static fn (string $handler) => static fn ($text) => Queue::push($handler, ['command' => $text]);
		yield 'a property' => [static fn ($text) => dispatch($job($text))];
		yield 'the key of an array' => [static fn ($text) => dispatch($job([$text => 1]))];
		yield 'an encrypted job' => [static fn ($text) => dispatch($job($text, EncryptedJob::class))];
		yield 'a later job of a chain' => [static fn ($text) =>
			Bus::chain([$job(''), $job($text)->onQueue('later')])->dispatch()];
		yield 'a model in an array' => [static fn ($text) =>
			dispatch($job((new Note())->setRawAttributes(['body' => $text], sync: true)))];
		yield 'a job that only has unusual snapshots' => [static fn ($text) => dispatch(new ScriptedJob(
			static fn () => 'ran',
			self::middleware(),
			[$text, EnumCounter::first(), CompositeCounter::first(), Counter::first()->setRelation('a', new Rows([1]))],
		))];
		yield 'JSON that imitates a closure' => [static fn ($text) => dispatch($job(
			(object) ['__PHP_Incomplete_Class_Name' => Signed::class, 'serializable' => $text, 'hash' => ''],
		))];
		yield 'JSON that the application has signed' => [static fn ($text) =>
			dispatch($job((object) (['__PHP_Incomplete_Class_Name' => Signed::class] + Signed::$signer->sign($text))))];
		yield 'a closure' => [static function ($text): void {
			$counter = Counter::with('notes')->find(1);
			$closure = static fn () => [$text, ScriptedJob::$result = QueuedModelsTest::describe($counter)];
			dispatch($closure)->through(self::middleware());
		}];
		yield 'a string that the job unserializes' => [static fn ($text) => dispatch(new ScriptedJob(
			static fn ($job) => self::describe($job->data->inner[1]->counter()),
			self::middleware(),
			new NestedString($job($text)->data),
		))];
		yield 'a job behind a handler that unserializes it' => [static fn ($text) =>
			$own(UnserializingHandler::class . '@call')(serialize($job($text)))];
		yield 'the command of a handler that was pushed by name' => [$own(ChatHandler::class)];
		yield 'a command that the application has encrypted' => [static fn ($text) =>
			$own(ChatHandler::class)(Crypt::encryptString($text))];
		yield "a message of another system that names Laravel's handler" => [static function ($text): void {
			$body = json_encode(['job' => CallQueuedHandler::class . '@call', 'data' => ['command' => $text]]);
			(new ChatHandler())->fire(new SyncJob(app(), (string) $body, 'sync', 'default'));
		}];
	}

	#[DataProvider('waysIn')]
	public function testAHostileTextStaysText(Closure $send): void
	{
		PreviousHolder::$sql = "UPDATE counters SET n = 1; INSERT INTO notes (body, counter_id) VALUES ('a', 1)";
		Event::listen(static fn (JobExceptionOccurred $event) => ScriptedJob::$result = $event->exception::class);
		$outcome = function (string $text) use ($send): array {
			DB::unprepared('UPDATE counters SET n = 0; DELETE FROM notes; DELETE FROM jobs');
			ScriptedJob::$result = null;
			$send($text);
			$this->runNextJob();
			return [ScriptedJob::$result, $this->column('SELECT COUNT(*) FROM counters')];
		};
		$harmless = $outcome(HostileTexts::HARMLESS);
		$this->assertContains($harmless, [['1 with 1 notes', [2]], ['ran', [2]]]);
		foreach (HostileTexts::all() as $name => $text) {
			try {
				$this->assertSame($harmless, $outcome($text), "$name, in {$this->dataName()}");
			} catch (InvalidPayloadException) {
				// Laravel refuses it at the dispatch.
				$this->assertFalse(mb_check_encoding($text), "$name, in {$this->dataName()}");
			}
		}
	}

	/** Their jobs have a model, so they only run if the command looks like a serialized job. */
	#[TestWith([DerivedChatHandler::class . '@fire'])]
	#[TestWith([BuildingChatHandler::class . '@call'])]
	#[TestWith([DelegatingChatHandler::class . '@fire'])]
	public function testAHandlerThatUsesLaravelsMayGetPlainText(string $handler): void
	{
		Queue::push($handler, ['command' => HostileTexts::all()['an identifier in a job']]);
		$this->runNextJob();
		$this->assertSame(['ran', [2]], [ScriptedJob::$result, $this->column('SELECT COUNT(*) FROM counters')]);
	}

	public function testAnEncryptedTextCreatesNoObject(): void
	{
		// Unserializing this would query the model.
		$link = Crypt::encryptString(serialize(new Carrier(Counter::find(1))));
		Queue::push(ChatHandler::class, ['command' => $link]);
		$reads = 0;
		Counter::retrieved(static function () use (&$reads): void {
			$reads++;
		});
		$this->runNextJob();
		$this->assertSame(1, $reads, 'only the handler reads it');
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testATextRemovesNoConditionOfARelation(bool $isKey): void
	{
		Note::insert(['body' => 'private', 'counter_id' => 1]);
		$filter = static fn ($job, $next) =>
			[$job->data[1]->counter()->load(['notes' => fn ($notes) => $notes->where('body', 'public')]), $next($job)];
		$text = serialize(new ModelIdentifier(Counter::class, 1, ['notes'], null));
		$describe = fn ($job) => self::describe($job->data[1]->counter());
		$data = [$isKey ? [$text => 1] : $text, new Carrier(Counter::find(1))];
		$job = new ScriptedJob($describe, [$filter, ...self::middleware()], $data);
		Queue::push(UnserializingHandler::class . '@call', ['command' => serialize($job)]);
		$this->runNextJob();
		$this->assertSame('1 with 0 notes', ScriptedJob::$result);
	}

	public function testATextSelectsNoSnapshot(): void
	{
		$text = strstr(serialize(new ModelIdentifier(Counter::class, 1, [], null)), 'Identifier"');
		$snapshots = [Counter::find(1)];
		dispatch(static fn () => [$text, ScriptedJob::$result = $snapshots[0]->n])->through(self::middleware());
		$this->runNextJob();
		$this->assertSame(0, ScriptedJob::$result, 'in a closure');

		$job = new ScriptedJob(fn ($job) => [$job->data[0]->n], self::middleware(), [...$snapshots, $text]);
		$job->chain([new ScriptedJob(fn () => null, [], Counter::find(1))]);
		Queue::push(UnserializingHandler::class . '@call', ['command' => serialize($job)]);
		$this->runNextJob();
		$this->assertSame([0], ScriptedJob::$result, "behind the application's handler");

		DB::table('jobs')->delete();
		$this->send(fn ($job) => $job->data[0]->counter->n, [new RebuiltCounter($snapshots[0]), $text]);
		$this->runNextJob();
		$this->assertSame(0, ScriptedJob::$result, 'in an object that rebuilds its model');
	}

	public function testAChainOrAKeyDoesNotHideTheRelationOfAModelInAString(): void
	{
		PreviousHolder::$sql = "INSERT INTO notes (body, counter_id) VALUES ('a', 1)";
		$carrier = new Carrier(Counter::with('notes')->find(1));
		$describe = fn ($job) => self::describe($job->data[0]->inner->counter());
		$job = new ScriptedJob($describe, self::middleware(), [new NestedString($carrier), serialize($carrier) => 1]);
		Bus::chain([$job, new ScriptedJob(fn () => null, [], $carrier)])->dispatch();
		$this->runNextJob();
		$this->assertSame('0 with 1 notes', ScriptedJob::$result);
	}

	public function testATextDoesNotReloadWhatAHandlerHasLoadedItself(): void
	{
		Queue::push(LoadingHandler::class, ['text' => HostileTexts::all()['an identifier that names a method']]);
		$this->runNextJob();
		$this->assertSame(0, ScriptedJob::$result);
	}

	public function testModelsThatAHandlerUnserializesFromAnotherField(): void
	{
		Queue::push(FieldHandler::class, ['carrier' => serialize(new Carrier(Counter::find(1)))]);
		$this->runNextJob();
		$this->assertSame(1, ScriptedJob::$result);
	}

	public function testModelsInAStringThatTheJobUnserializesItself(): void
	{
		$this->send(fn ($job) => $job->data->inner->counter()->n, new NestedString(new Carrier(Counter::find(1))));
		$this->runNextJob();
		$this->assertSame(1, ScriptedJob::$result);

		// A text must not reach a snapshot.
		$text = serialize(new ModelIdentifier(Counter::class, 1, [], null));
		$this->send(fn ($job) => $job->data[0]->n, [Counter::find(1), $text]);
		$this->runNextJob();
		$this->assertSame([1, [2]], [ScriptedJob::$result, $this->column('SELECT n FROM counters WHERE id = 1')]);
	}

	public function testAKeyInAStringThatTheSenderHasSpelledInAnotherWay(): void
	{
		$counter = TextCounter::find(1)->forceFill(['id' => '001']);
		$this->send(fn ($job) => $job->data->inner->counter()->n, new NestedString(new Carrier($counter)));
		$this->runNextJob();
		$this->assertSame(1, ScriptedJob::$result);
	}

	public function testTwoSpellingsOfANumberAreTwoRowsInATextColumn(): void
	{
		DB::unprepared("DROP TABLE counters; CREATE TABLE counters (id TEXT, n INTEGER);
			INSERT INTO counters VALUES ('007', 0), ('7', 0)");
		$replace = static fn ($job, $next) => [$job->data = TextCounter::find('7'), $next($job)];
		$middleware = [$replace, ...self::middleware()];
		$seen = $this->runSynchronously(fn ($job) => $job->data, $middleware, TextCounter::find('007'));
		$this->assertSame('7', $seen->id);
	}

	public function testAJobWithoutInteractsWithQueueIsReloadedWithoutTheQueuesEvents(): void
	{
		Event::fake();
		Queue::push(new BareJob(Counter::find(1)));
		$this->runNextJob();
		$this->assertSame(1, ScriptedJob::$result);
	}

	public function testRelationsComeFromThePrimaryWithTheirCurrentMembers(): void
	{
		Note::insert([['body' => 'a', 'counter_id' => 1], ['body' => 'b', 'counter_id' => 1]]);
		$this->send(
			fn ($job) => [$job->data->notes->pluck('body')->all(), $job->data->notes[0]->counter->n],
			Counter::with('notes.counter')->find(1),
		);
		copy($this->database->name, $replica = "{$this->database->name}.replica");
		copy("{$this->database->name}-wal", "$replica-wal");
		DB::connection()->setReadPdo($readPdo = new \PDO("sqlite:$replica"));
		PreviousHolder::$sql = "UPDATE counters SET n = 7; UPDATE notes SET body = 'A' WHERE body = 'a'; "
			. "DELETE FROM notes WHERE body = 'b'; INSERT INTO notes (body, counter_id) VALUES ('c', 1)";
		$this->runNextJob();
		$this->assertSame([['A', 'c'], 7], ScriptedJob::$result);
		$this->assertSame($readPdo, DB::connection()->getRawReadPdo());
	}

	/** As a lock name such as "counter:{$this->note->counter->id}" loads one. */
	public function testARelationThatWasLoadedAfterTheRestoration(): void
	{
		Note::insert([['body' => 'a', 'counter_id' => 1], ['body' => 'b', 'counter_id' => 1]]);
		$this->assertSame(1, $this->seenAfter(Note::find(1), fn (Note $note) => $note->counter)->counter->n);

		PreviousHolder::$sql = "UPDATE notes SET body = 'B', counter_id = 2 WHERE id = 2";
		$counter = $this->seenAfter(Counter::find(1), fn (Counter $counter) => $counter->notes);
		$this->assertSame(['a', 'B'], $counter->notes->pluck('body')->all());

		PreviousHolder::$sql = 'UPDATE notes SET counter_id = 2';
		$this->assertSame(2, $this->seenAfter(Note::find(1), fn (Note $note) => $note->counter)->counter->id);
	}

	public function testWhatEarlierMiddlewareChangedStays(): void
	{
		Note::insert([['body' => 'a', 'counter_id' => 1], ['body' => 'b', 'counter_id' => 1]]);
		PreviousHolder::$sql = "UPDATE counters SET n = 7; UPDATE notes SET counter_id = 2 WHERE id = 1";
		$edited = $this->seenAfter(Note::find(1), fn ($note) => [$note->body = 'edited', $note->extra = 1]);
		$this->assertSame(['id' => 1, 'body' => 'edited', 'counter_id' => 2, 'extra' => 1], $edited->toArray());
		$this->assertSame(['body', 'extra'], array_keys($edited->getDirty()));

		$none = fn (Counter $counter) => $counter->load(['notes' => fn ($query) => $query->where('body', 'none')]);
		$this->assertSame([], $this->seenAfter(Counter::find(1), $none)->notes->all());

		$move = fn (Note $note) => $note->counter()->associate(Counter::find(2));
		$moved = $this->seenAfter(Note::with('counter')->find(2), $move);
		$this->assertSame([2, 2], [$moved->counter_id, $moved->counter->id]);

		$added = $this->seenAfter(Counter::with('notes')->find(1), fn (Counter $counter) => [
			$counter->notes[0]->body = 'edited',
			$counter->notes->push(new Note(['body' => 'unsaved'])),
		]);
		$this->assertSame(['edited', 'unsaved'], $added->notes->pluck('body')->all());

		$filtered = $this->seenAfter(Counter::orderBy('id')->get(), fn ($counters) => $counters->shift());
		$this->assertSame([2], $filtered->modelKeys());
	}

	public function testACastObjectThatWasReadOrChangedBeforeTheLock(): void
	{
		Note::insert(['body' => '{"state":"idle"}', 'counter_id' => 1]);
		PreviousHolder::$sql = 'UPDATE notes SET body = \'{"state":"busy"}\'';
		$note = $this->seenAfter(JsonNote::find(1), fn ($note) => $note->body['state']);
		$this->assertSame('busy', $note->body['state']);
		$note->body['state'] = 'idle';
		$note->save();
		$this->assertSame(['{"state":"idle"}'], $this->column('SELECT body FROM notes'));

		PreviousHolder::$sql = 'UPDATE notes SET counter_id = 2';
		$this->seenAfter(JsonNote::find(1), fn ($note) => $note->body['state'] = 'edited')->save();
		$this->assertSame(['{"state":"edited"}'], $this->column('SELECT body FROM notes'));
	}

	public function testAPivotWithoutAKeyInStrictMode(): void
	{
		Note::insert(['body' => '{}']);
		DB::unprepared('CREATE TABLE links (note_id, counter_id); INSERT INTO links VALUES (1, 1), (1, 2)');
		Note::shouldBeStrict();
		try {
			$note = $this->seenAfter(JsonNote::with('counters')->find(1), fn () => null);
			$this->assertSame([1, 1], $note->counters->pluck('n')->all());
		} finally {
			Note::shouldBeStrict(false);
		}
	}

	public function testASnapshotStaysAndAJobWithoutModelsCostsNoQuery(): void
	{
		$counter = Counter::find(1);
		$both = [$counter, new Carrier(Counter::find(1))];
		$this->send(fn ($job) => [$job->data[0]->n, $job->data[1]->counter()->n], $both);
		$this->runNextJob();
		$this->assertSame([0, 1], ScriptedJob::$result);

		DB::enableQueryLog();
		$this->runSynchronously(fn () => null, [new Fenced('a')], [$counter]);
		$this->assertSame([], DB::getQueryLog());
	}

	public function testADeletedMemberOfACollectionIsDropped(): void
	{
		PreviousHolder::$sql = 'DELETE FROM counters WHERE id = 1';
		$this->assertSame([2], array_values($this->seenAfter(Counter::all(), fn () => null)->modelKeys()));
	}

	/** The control is the same job, whose model is deleted before Laravel restores it. */
	#[TestWith([ScriptedJob::class])]
	#[TestWith([DeletableJob::class])]
	public function testADeletedModelHasTheOutcomeOfAMissingOne(string $class): void
	{
		Schema::create('job_batches', static function (Blueprint $table): void {
			array_map(fn ($name) => $table->text($name)->nullable(), ['id', 'name', 'failed_job_ids', 'options']);
			$numbers = ['total_jobs', 'pending_jobs', 'failed_jobs', 'cancelled_at', 'created_at', 'finished_at'];
			array_map(fn ($name) => $table->integer($name)->nullable(), $numbers);
		});
		$events = [];
		Event::listen([JobFailed::class, JobExceptionOccurred::class], function (object $event) use (&$events): void {
			$events[] = [$event::class, $event->exception->getMessage()];
		});
		$outcomes = [];
		foreach (['before the restoration', 'before the lock'] as $when) {
			foreach (['chain', 'batch', 'alone'] as $form) {
				[$events, $ran] = [[], false];
				$note = Note::create(['body' => 'x']);
				$job = new $class(function () use (&$ran): void {
					$ran = true;
				}, self::middleware(), $note);
				$batch = $form === 'batch' ? Bus::batch([$job])->dispatch() : null;
				if ($form === 'chain') {
					Bus::chain([$job, new ScriptedJob(fn () => null, [])])->dispatch();
				}
				if ($form === 'alone') {
					dispatch($job);
				}
				PreviousHolder::$sql = 'DELETE FROM notes';
				if ($when !== 'before the lock') {
					$note->delete();
				}
				$this->runNextJob();
				$outcomes[$when][$form] = [$ran, $events, Queue::size(), $batch?->fresh()->pendingJobs];
				$this->assertNull($this->store()->client()->inspect('a')['token'] ?? null);
			}
		}
		$this->assertSame($outcomes['before the restoration'], $outcomes['before the lock']);
		$this->assertSame([false, $class === DeletableJob::class], [$ran, $events === []]);
	}

	public function testTheClaimComesBeforeTheReload(): void
	{
		$claimed = [];
		Counter::retrieved(function () use (&$claimed): void {
			$claimed[] = $this->column('SELECT COUNT(*) FROM redislock_fences WHERE fence > 0')[0];
		});
		$this->runSynchronously(fn () => null, [(new Fenced('a'))->fenceWrites()], Counter::find(1));
		$this->assertSame([0, 0, 1], $claimed);
	}

	public static function middleware(): array
	{
		return [new PreviousHolder(), new Fenced('a')];
	}

	public static function describe(Counter $counter): string
	{
		return "$counter->n with {$counter->notes->count()} notes";
	}

	private function send(Closure $work, mixed $data): void
	{
		Queue::push(new ScriptedJob($work, self::middleware(), $data));
	}

	private function seenAfter(mixed $data, Closure $earlierMiddleware): mixed
	{
		$earlier = static fn ($job, $next) => [$earlierMiddleware($job->data), $next($job)];
		return $this->runSynchronously(fn ($job) => $job->data, [$earlier, ...self::middleware()], $data);
	}
}

class PreviousHolder
{
	public static string $sql;

	public function handle(object $job, Closure $next): mixed
	{
		DB::unprepared(self::$sql);
		return $next($job);
	}
}

class JsonNote extends Note
{
	protected $table = 'notes';

	protected $casts = ['body' => AsArrayObject::class];

	public function counters()
	{
		return $this->belongsToMany(Counter::class, 'links', 'note_id');
	}
}

class Carrier
{
	use SerializesModels;

	public function __construct(private readonly Counter $counter)
	{
	}

	public function counter(): Counter
	{
		return $this->counter;
	}
}

class TextCounter extends Counter
{
	public $incrementing = false;

	protected $table = 'counters';

	protected $keyType = 'string';
}

enum CounterId: int
{
	case First = 1;
}

class EnumCounter extends Counter
{
	public $incrementing = false;

	protected $table = 'counters';

	protected $casts = ['id' => CounterId::class];
}

class CompositeCounter extends TextCounter
{
	protected $primaryKey = ['id', 'n'];
}

class RebuiltCounter
{
	public function __construct(public Counter $counter)
	{
	}

	public function __serialize(): array
	{
		return $this->counter->getAttributes();
	}

	public function __unserialize(array $row): void
	{
		$this->counter = (new Counter())->newFromBuilder($row);
	}
}

class NestedString
{
	public function __construct(public mixed $inner)
	{
	}

	public function __serialize(): array
	{
		return [serialize($this->inner)];
	}

	public function __unserialize(array $data): void
	{
		$this->inner = unserialize($data[0]);
	}
}

class ChatHandler
{
	public function fire(Job $queued): void
	{
		$queued->delete();
		ScriptedJob::$result = (new Fenced('a'))->handle((object) ['counter' => Counter::find(1)], fn () => 'ran');
	}
}

class DerivedChatHandler extends CallQueuedHandler
{
	public function fire(Job $queued): void
	{
		$job = (new ScriptedJob(fn () => null, [], Counter::find(1)))->setJob($queued);
		ScriptedJob::$result = (new Fenced('a'))->handle($job, fn () => 'ran');
	}
}

class DelegatingChatHandler
{
	public function fire(Job $queued): void
	{
		$job = new ScriptedJob(fn () => 'ran', [new Fenced('a')], Counter::find(1));
		app(CallQueuedHandler::class)->call($queued, ['command' => serialize($job)]);
	}
}

class BuildingChatHandler extends CallQueuedHandler
{
	protected function getCommand(array $data)
	{
		return new ScriptedJob(fn () => 'ran', [new Fenced('a')], Counter::find(1));
	}
}

class UnserializingHandler extends CallQueuedHandler
{
	protected function getCommand(array $data)
	{
		return unserialize($data['command']);
	}
}

class LoadingHandler
{
	public function fire(Job $queued): void
	{
		$queued->delete();
		$work = (object) ['counter' => Counter::find(1)];
		DB::unprepared(PreviousHolder::$sql);
		ScriptedJob::$result = (new Fenced('a'))->handle($work, fn () => $work->counter->n);
	}
}

class FieldHandler
{
	public function fire(Job $queued, array $data): void
	{
		$queued->delete();
		$carrier = unserialize($data['carrier']);
		DB::unprepared(PreviousHolder::$sql);
		ScriptedJob::$result = (new Fenced('a'))->handle($carrier, fn () => $carrier->counter()->n);
	}
}

class CarrierListener implements ShouldQueue
{
	public function middleware(): array
	{
		return QueuedModelsTest::middleware();
	}

	public function handle(Carrier $event): void
	{
		ScriptedJob::$result = $event->counter()->n;
	}
}

class BareJob extends CarrierListener
{
	use SerializesModels;

	public function __construct(public Counter $counter)
	{
	}

	public function handle(mixed $unused = null): void
	{
		ScriptedJob::$result = $this->counter->n;
	}
}

class CounterNotification extends Notification implements ShouldQueue
{
	use \Illuminate\Bus\Queueable;

	public function __construct(public ?Counter $counter = null)
	{
	}

	public function middleware(): array
	{
		return QueuedModelsTest::middleware();
	}

	public function via(): array
	{
		return [self::class];
	}

	public function send(mixed $notifiable, self $notification): void
	{
		ScriptedJob::$result = $notification->counter->n;
	}
}

class EncryptedJob extends ScriptedJob implements ShouldBeEncrypted
{
}

class DeletableJob extends ScriptedJob implements ShouldBeUnique
{
	public $deleteWhenMissingModels = true;
}
