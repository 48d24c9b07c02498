<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Cache;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\WebServer;

/** A controller in PHP-FPM adds 1 to a counter with Fenced::run(), and a queued job adds 10. */
final class RunInFpmTest extends DatabaseTestCase
{
	protected function tearDown(): void
	{
		putenv('TEST_DATABASE');
		unset($_ENV['TEST_DATABASE'], $_SERVER['TEST_DATABASE']);
		parent::tearDown();
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAPausedControllerCannotOverwriteTheJob(string $kind): void
	{
		$web = $this->serve($kind);
		$afterExpiry = function (): void {
			$this->until(fn (): bool => !$this->store()->client()->inspect('counter')['held']);
			$this->runJob();
		};
		$afterDataLoss = function (): void {
			Cache::lock('counter')->forceRelease();
			$this->runJob();
		};
		$this->assertSame('503 lost', $web->whilePaused(['ttl' => 2], $afterExpiry));
		$this->assertSame('503 lost', $web->whilePaused([], $afterDataLoss));
		$this->assertSame('503 lost', $web->whilePaused(['transaction' => 1], $afterDataLoss));

		// One process serves all requests. It has kept neither the lock nor the stale token, even after exit().
		$this->assertSame('200 31', $web->get(['lock' => 'none']));
		$this->assertSame('200 exited', $web->get(['exit' => 1]));
		$this->assertSame('200 33', $web->get());

		$this->assertSame('200 34', $web->whilePaused(['lock' => 'cache'], $afterDataLoss), "Laravel's lock loses 10");
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAPausedJobCannotOverwriteTheController(string $kind): void
	{
		$web = $this->serve($kind);
		$answers = [];
		$this->runJob(static function () use ($web, &$answers): void {
			if ($answers === []) {
				Cache::lock('counter')->forceRelease();
				$answers[] = $web->get();
			}
		});
		$this->assertSame([['200 1'], 1], [$answers, Counter::find(1)->n]);
		$this->work();
		$this->assertSame(11, Counter::find(1)->n, 'the retry');
	}

	public function testRacingRequestsTakeTurnsOnMysql(): void
	{
		$answers = $this->serve('mysql', processes: 2)->getAtOnce(20, ['transaction' => 1]);
		$this->assertEqualsCanonicalizing(array_map(static fn (int $n): string => "200 $n", range(1, 20)), $answers);
	}

	private function serve(string $kind, int $processes = 1): WebServer
	{
		$this->useDatabase($kind);
		Environment::export(['TEST_DATABASE' => json_encode($this->database->settings())]);
		return new WebServer($_SERVER['TEST_APPLICATION'] . '/counter-page.php', $processes);
	}

	private function runJob(?Closure $afterRead = null): void
	{
		$work = static function () use ($afterRead): void {
			$counter = Counter::find(1);
			$afterRead?->__invoke();
			$counter->forceFill(['n' => $counter->n + 10])->save();
		};
		dispatch(new ScriptedJob($work, [Fenced::writes('counter')->expireAfter(3600)]));
		$this->work();
	}

	private function work(): void
	{
		$this->workNextJob('database', $this->id, new WorkerOptions(sleep: 0, maxTries: 2));
	}
}
