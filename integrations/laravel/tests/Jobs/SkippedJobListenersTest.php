<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

use App\Jobs\PlainJob;
use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Illuminate\Contracts\Events\ShouldHandleEventsAfterCommit;
use Illuminate\Contracts\Queue\ShouldBeEncrypted;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Mail\Mailable;
use Illuminate\Notifications\AnonymousNotifiable;
use Illuminate\Notifications\Notification;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Mail;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Events\FencedJobSkipped;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RuntimeException;

use function Illuminate\Events\queueable;

/** A listener of FencedJobSkipped changes no outcome, and may be queued. */
final class SkippedJobListenersTest extends ContendedQueueTestCase
{
	protected function tearDown(): void
	{
		QueuedSkipListener::$events = [];
		parent::tearDown();
	}

	public static function failures(): iterable
	{
		foreach (['redis', 'database'] as $queue) {
			foreach (['a push', 'a push after the commit', 'after the commit', 'in its own transaction'] as $failure) {
				yield "$queue, $failure" => [$queue, $failure];
			}
		}
	}

	#[DataProvider('failures')]
	public function testALateFailureIsOnlyReported(string $queue, string $failure): void
	{
		$this->useQueue($queue);
		config(['queue.connections.down' => ['driver' => 'database', 'connection' => 'sqlite', 'table' => 'missing',
			'queue' => 'alerts']]);
		$reports = $this->collectReports();
		$alert = static fn () => PlainJob::dispatch('alert')->onConnection('down');
		Event::listen(FencedJobSkipped::class, match ($failure) {
			'a push' => $alert,
			'a push after the commit' => static fn () => $alert()->afterCommit(),
			'after the commit' => FailingSkipListener::class,
			'in its own transaction' => static fn () => DB::transaction(static function () use ($alert): void {
				$alert()->afterCommit();
			}),
		});
		$said = [];
		Event::listen(static function (JobFailed $event) use (&$said): void {
			$said[] = 'failed';
		});
		$run = static function (ScriptedJob $job) use (&$said): void {
			$said[] = $job->data;
		};
		$transaction = static fn ($job, $next) => DB::transaction(static fn () => $next($job));
		($lock = Cache::lock('a', 6000))->get();
		dispatch(new ScriptedJob($run, [$transaction, (new Fenced('a'))->requeueFor(6000)->releaseAfter(9)], 'back'));
		dispatch(new ScriptedJob($run, [$transaction, (new Fenced('a'))->dontRelease()], 'dropped'));
		$this->runJobs(2);
		$this->assertSame([2, 1], [count($reports), $this->jobsInQueue()]);
		$lock->release();
		$this->travel(10)->seconds();
		$this->runJobs(2);
		$this->assertSame([['back'], 0], [$said, $this->jobsInQueue()]);
	}

	public function testTheCallersOwnAfterCommitCallbackStillThrows(): void
	{
		Cache::lock('a', 600)->get();
		$this->expectExceptionObject(new RuntimeException('own'));
		DB::transaction(static function (): void {
			DB::afterCommit(static fn () => throw new RuntimeException('own'));
			dispatch_sync((new PlainJob('a'))->through([(new Fenced('a'))->dontRelease()]));
		});
	}

	/**
	 * The event prepares its job for the queue. A listener that queues a job of its own must therefore pass it the
	 * whole event, because $event->job alone either cannot be serialized or loses its encryption.
	 */
	#[TestWith(['a job'])]
	#[TestWith(['a job', true])]
	#[TestWith(['a job without a trait'])]
	#[TestWith(['a chain'])]
	#[TestWith(['a listener'])]
	#[TestWith(['a mailable'])]
	#[TestWith(['a notification'])]
	public function testAQueuedListenerRunsAndTheJobStaysEncrypted(string $kind, bool $isClosure = false): void
	{
		$closure = queueable(static fn (FencedJobSkipped $event) => (new QueuedSkipListener())->handle($event));
		Event::listen(FencedJobSkipped::class, $isClosure ? $closure->resolve() : QueuedSkipListener::class);
		Event::listen('secret', SecretListener::class);
		$payloads = [];
		Event::listen(static function (JobQueued $event) use (&$payloads): void {
			$payloads[] = $event->payload;
		});
		Cache::lock('a', 600)->get();
		match ($kind) {
			'a job' => Bus::dispatch(new SecretJob()),
			'a job without a trait' => Bus::dispatch(new BareSecretJob()),
			'a chain' => Bus::chain([new SecretJob(), new SecretJob()])->dispatch(),
			'a listener' => event('secret', ['swordfish']),
			'a mailable' => Mail::queue(new SecretMail()),
			'a notification' => (new AnonymousNotifiable())->notify(new SecretNotification()),
		};
		$this->runJobs(4);
		$this->assertCount($kind === 'a chain' ? 2 : 1, QueuedSkipListener::$events);
		$this->assertCount(2 * count(QueuedSkipListener::$events), $payloads);
		$this->assertStringNotContainsString('swordfish', implode($payloads));
		$event = QueuedSkipListener::$events[0];
		$this->assertSame(['a', 'deleted'], [$event->lock, $event->outcome]);
		$this->assertStringContainsString('swordfish', serialize($event->job));
		$this->assertNothingLeft();
	}

	#[DataProvider('queues')]
	public function testAQueuedListenerGetsACopyWithItsModelsAndBatch(string $queue): void
	{
		$this->useQueue($queue);
		DB::statement('CREATE TABLE counters AS SELECT 1 AS id, 5 AS n');
		Event::listen(FencedJobSkipped::class, QueuedSkipListener::class);
		($lock = Cache::lock('a', 600))->get();
		$fenced = (new Fenced('a'))->requeueFor(6000)->releaseAfter(9);
		$batch = Bus::batch([new ScriptedJob(static fn () => null, [$fenced], Counter::find(1))])->dispatch();
		$this->runJobs(2);
		$copy = QueuedSkipListener::$events[0]->job;
		$this->assertSame([5, $batch->id, null], [$copy->data->n, $copy->batchId, $copy->job]);
		$this->assertSame([1, 1], [$batch->fresh()->pendingJobs, $this->jobsInQueue()]);
		$lock->release();
		$this->travel(10)->seconds();
		$this->runJobs();
		$this->assertTrue($batch->fresh()->finished());
		$this->assertNothingLeft();
	}

	public function testVersion160HasTheSamePayloadForAJobThatIsNotEncrypted(): void
	{
		$payload = 'O:41:"RedisLock\Laravel\Events\FencedJobSkipped":3:{s:3:"job";O:8:"stdClass":1:{s:2:"id";i:7;}'
			. 's:4:"lock";s:1:"a";s:7:"outcome";s:7:"deleted";}';
		$event = new FencedJobSkipped((object) ['id' => 7], 'a', 'deleted');
		$this->assertEquals($event, unserialize($payload));
		$this->assertSame($payload, serialize($event));
	}
}

final class QueuedSkipListener implements ShouldQueue
{
	public static array $events = [];

	public function handle(FencedJobSkipped $event): void
	{
		self::$events[] = $event;
	}
}

final class FailingSkipListener implements ShouldHandleEventsAfterCommit
{
	public function handle(): void
	{
		throw new RuntimeException();
	}
}

trait HasSecret
{
	public string $secret;

	/** SerializesModels would leave out a default value. */
	public function __construct()
	{
		$this->secret = 'swordfish';
	}

	public function middleware(): array
	{
		return [(new Fenced('a'))->dontRelease()];
	}

	public function handle(): void
	{
	}
}

final class SecretJob implements ShouldQueue, ShouldBeEncrypted
{
	use HasSecret;
	use Queueable;
}

final class BareSecretJob implements ShouldQueue, ShouldBeEncrypted
{
	use HasSecret;
}

final class SecretListener implements ShouldQueue, ShouldBeEncrypted
{
	use HasSecret;
}

final class SecretMail extends Mailable implements ShouldQueue, ShouldBeEncrypted
{
	use HasSecret;
	use Queueable;
}

final class SecretNotification extends Notification implements ShouldQueue, ShouldBeEncrypted
{
	use HasSecret;
	use Queueable;

	public function via(): array
	{
		return ['mail'];
	}
}
