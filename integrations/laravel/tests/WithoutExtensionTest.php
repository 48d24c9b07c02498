<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RedisLock\Tests\Support\Php;

/** The same application in a PHP that has not loaded the extension. */
final class WithoutExtensionTest extends QueueTestCase
{
	protected function php(): array
	{
		return Php::without('redislock');
	}

	/** Runs it in the application, and returns what it prints. */
	private function evaluate(string $code): string
	{
		$process = $this->phpProcess('-r', Process::EVALUATE, $code);
		$this->assertSame(0, $process->wait(), $process->output());
		return $process->output();
	}

	public function testWhatTakesNoLockWorks(): void
	{
		foreach (['--version', 'list', 'cache:clear', 'schedule:list'] as $command) {
			$process = $this->artisanProcess($command);
			$this->assertSame(0, $process->wait(), $process->output());
		}
		$this->assertSame('cached', $this->evaluate(<<<'CODE'
			Illuminate\Support\Facades\Cache::put('a', 'cached', 100);
			echo Illuminate\Support\Facades\Cache::get('a');
			dispatch((new App\Jobs\FreeJob('a'))->delay(1));
			dispatch(new App\Jobs\FreeJob('b'));
			CODE));
		$this->assertSame(2, $this->jobsInQueue());
		$this->workOnce();
		$this->assertHeard('begun', 'b');
		$this->assertHeard('done', 'b');
	}

	/** @return array<string, array{string}> */
	public static function uses(): array
	{
		return [
			'a lock' => ['Illuminate\Support\Facades\Cache::lock("a", 10);'],
			'a unique job' => ['dispatch(new App\Jobs\UniqueJob("a"));'],
			'a fenced job' => ['config(["queue.default" => "sync"]); dispatch(new App\Jobs\FencedJob("a"));'],
			'the client' => ['app(RedisLock\Client::class);'],
			'a command' => ['Illuminate\Support\Facades\Artisan::call("redislock:release", ["name" => "a", "token" => "b"]) !== 2 || print(Illuminate\Support\Facades\Artisan::output());'],
		];
	}

	#[DataProvider('uses')]
	public function testWhatTakesALockSaysWhatIsMissing(string $use): void
	{
		$message = $this->evaluate(<<<CODE
			try {
				$use
			} catch (RuntimeException \$problem) {
				echo \$problem->getMessage();
			}
			CODE);
		$this->assertStringStartsWith('Locks need the PHP extension "redislock", but it is not loaded (cli ' . PHP_VERSION, $message);
		$this->assertStringContainsString('extension=redislock', $message);
		$this->assertSame(0, $this->jobsInQueue());
	}

	/** The route answers with 500, so no exception reaches the test. */
	public function testLoseLockNamesThePolyfillIfItsStoreNeedsOne(): void
	{
		$message = $this->evaluate(<<<'CODE'
			Illuminate\Support\Facades\Route::post('/a', fn () => '')
				->middleware(RedisLock\Laravel\FencedRoute::using('a'));
			$test = new class {
				use RedisLock\Laravel\Testing\InteractsWithLocks { loseLock as public; }
			};
			try {
				$test->loseLock('a', fn () => app()->handle(Illuminate\Http\Request::create('/a', 'POST')));
			} catch (Throwable $problem) {
				echo $problem->getMessage();
			}
			CODE);
		$this->assertStringContainsString('redislock/polyfill', $message);
	}

	public function testTheToolNamesTheCommandsThatDoWithoutIt(): void
	{
		$process = $this->artisanProcess('redislock', 'ls');
		$this->assertSame(2, $process->wait());
		$this->assertStringContainsString('redislock:inspect and redislock:release', $process->output());
	}

	/** What phpunit.xml of a new application sets: the lock and the fence are those of the process. */
	public function testAFencedJobInTheTestsOfAnApplication(): void
	{
		$this->evaluate(<<<'CODE'
			config(['cache.default' => 'array', 'queue.default' => 'sync']);
			dispatch(new App\Jobs\FencedJob('a', [['sayFence']]));
			CODE);
		$this->assertHeard('begun', 'a');
		$this->assertHeard('fence', 'a');
		$this->assertHeard('done', 'a');
		$this->assertSame('increasing', $this->evaluate(<<<'CODE'
			config(['cache.default' => 'array']);
			$lock = Illuminate\Support\Facades\Cache::lock('a', 10);
			$lock->get();
			$job = new App\Jobs\FencedJob('a');
			echo $job->withFence()->fence() > $lock->fence() && $lock->fence() > $job->withFence(5)->fence() ? 'increasing' : 'not increasing';
			CODE));
	}

	public function testTheLimitsAreThoseOfTheExtension(): void
	{
		$this->assertSame(
			[\RedisLock::MAX_TTL, \RedisLock::MAX_WAIT, \RedisLock::MAX_NAME_LENGTH],
			[Extension::MAX_TTL, Extension::MAX_WAIT, Extension::MAX_NAME_LENGTH],
		);
	}
}
