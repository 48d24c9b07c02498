<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\CannotFenceException;

/** A call of handle() gets a fence in a test only if the test itself makes it. */
final class OnceDirectCallTest extends DatabaseTestCase
{
	private static function job(): object
	{
		return new class (uniqid(more_entropy: true)) implements ShouldQueue {
			use Queueable;

			public function __construct(private string $id)
			{
			}

			public function middleware(): array
			{
				return [Fenced::writes('a')];
			}

			public function handle(): bool
			{
				return collect([$this->id])->every($this->book(...));
			}

			private function book(string $id): ?bool
			{
				return Fenced::once($id, fn () => DB::table('counters')->where('id', 1)->increment('n'));
			}
		};
	}

	/** A function that is written in that folder of the application, and calls handle(). */
	private function callerIn(string $folder): callable
	{
		$this->app->setBasePath($base = "{$_SERVER['TEST_WORK']}/$this->id");
		mkdir("$base/$folder", recursive: true);
		file_put_contents("$base/$folder/caller.php", '<?php return fn ($job) => app()->call([$job, "handle"]);');
		return \Closure::bind(static fn () => require "$base/$folder/caller.php", null, null)();
	}

	public function testTheTestMayCallIt(): void
	{
		$this->useDatabase('sqlite');
		$this->assertTrue(self::job()->handle());
		$this->assertTrue(app()->call([self::job(), 'handle']));
		$this->assertTrue((static fn () => self::job()->handle())());
		$this->assertTrue($this->callerIn('tests')(self::job()));
		$this->assertSame(4, $this->database->committed());
	}

	public function testTheApplicationMayNot(): void
	{
		$this->useDatabase('sqlite');
		$service = new class {
			public function run(object $job): void
			{
				$job->handle();
			}
		};
		$notQueued = new class {
			public function middleware(): array
			{
				return [Fenced::writes('a')];
			}

			public function handle(): void
			{
				Fenced::once('id', fn () => null);
			}
		};
		$calls = [
			static fn () => $service->run(self::job()),
			static fn () => app()->call([$notQueued, 'handle']),
			// A job that a queue has delivered has already been through its middleware.
			static fn () => self::job()->setJob(new SyncJob(app(), '{}', 'sync', 'sync'))->handle(),
			fn () => $this->callerIn('routes')(self::job()),
		];
		foreach ($calls as $call) {
			$this->assertThrows($call, CannotFenceException::class, 'Add the Fenced middleware');
		}
		$this->assertSame(0, $this->database->committed());
	}
}
