<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Jobs\ScriptedJob;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Tests\Support\Php;
use stdClass;

/** Fenced in the environment "local", on the stores that need no Redis. */
final class LaptopTest extends DatabaseTestCase
{
	private function useStore(string $driver, string $environment = 'local'): void
	{
		$this->useDatabase('sqlite');
		$this->useEnvironment($environment);
		$this->app->forgetInstance('cache');
		Cache::clearResolvedInstances();
		config(['cache.default' => $driver, 'cache.stores.file' => $this->fileStore()]);
	}

	private function fileStore(): array
	{
		return ['driver' => 'file', 'path' => "$_SERVER[TEST_WORK]/$this->id.cache"];
	}

	/** Without the extension. */
	protected function php(): array
	{
		return Php::without('redislock');
	}

	protected function environment(): array
	{
		return parent::environment() + (isset($this->database) ? ['APP_ENV' => 'local'] : []);
	}

	private function laptop(string $code): Process
	{
		$settings = var_export([
			'cache' => config('cache'),
			'database.default' => 'main',
			'database.connections.main' => $this->database->settings(),
			'database.redis' => [],
		], true);
		$imports = 'use RedisLock\Laravel\Fenced; use Illuminate\Support\Facades\{Cache, DB};';
		return $this->phpProcess('-r', Process::EVALUATE, "$imports config($settings); $code");
	}

	private function isFree(string $name): bool
	{
		return (bool) (new Fenced($name))->dontRelease()->handle(new stdClass(), fn () => true);
	}

	#[TestWith(['array'])]
	#[TestWith(['file'])]
	#[TestWith(['database'])]
	public function testJobsExcludeEachOther(string $store): void
	{
		$this->useStore($store);
		foreach (['a', "\xff\0" . str_repeat('a', 1000)] as $name) {
			$this->runSynchronously(function (ScriptedJob $job) use ($name): void {
				$this->travel(1)->hours();
				$this->assertSame([false, true], [$this->isFree($name), $this->isFree('b')]);
				$this->assertTrue($job->renewFence(200_000));
				$this->travel(2)->days();
				$this->assertFalse($this->isFree($name));
			}, [Fenced::writes($name)]);
			$this->assertTrue($this->isFree($name));
		}

		$two = fn () => (new Fenced('two'))->atMost(2)->dontRelease();
		$inside = fn ($work) => fn () => $two()->handle(new stdClass(), $work) ?? 'full';
		$this->assertSame('runs', $inside($inside(fn () => 'runs'))());
		$this->assertSame('full', $inside($inside($inside(fn () => 'runs')))());

		$this->runSynchronously(fn () => null, [(new Fenced('held'))->holdAtLeast(600)]);
		$this->assertFalse($this->isFree('held'));
		$this->travel(700)->seconds();
		$this->assertTrue($this->isFree('held'));

		Cache::lock('a', 1000)->get();
		$this->expectException(NotAcquiredException::class);
		$this->runSynchronously(fn () => null, [new Fenced('a')]);
	}

	#[TestWith(['file'])]
	#[TestWith(['database'])]
	public function testAnotherProcessWithoutTheExtension(string $store): void
	{
		$this->useStore($store);
		($lock = Cache::lock('a', 1000))->get();
		$laptop = $this->laptop(<<<'CODE'
			try {
				dispatch_sync(new App\Jobs\ScriptedJob(fn () => null, [new Fenced('a')]));
			} catch (RuntimeException $problem) {
				echo $problem::class, ': ', $problem->getMessage();
			}
			$write = fn () => DB::table('counters')->increment('n');
			$once = fn () => Fenced::once('1', $write);
			Fenced::writes('a')->waitFor(600)->handle(new stdClass(), fn () => [$once(), $once()]);
			Fenced::writes('a')->handle(new stdClass(), fn () => Fenced::once('2', fn () => [$write(), exit(3)]));
			CODE);
		$this->until(fn () => $laptop->output() !== '');
		$this->assertSame(0, $this->database->committed());
		$lock->release();
		$this->assertSame(3, $laptop->wait(), $laptop->output());
		$this->assertStringStartsWith('RuntimeException: The lock "a" is held by another owner', $laptop->output());
		$this->assertSame(1, $this->database->committed());
		$log = file($this->environment()['TEST_LOG']);
		$this->assertCount(2, $log);
		$this->assertStringContainsString('These locks are not renewed', $log[0]);
		$this->assertStringContainsString('INFO: once() skipped', $log[1]);
		$this->assertTrue($this->isFree('a'), 'after exit');
	}

	public function testAFailedReleaseLeavesTheCallersTransactionOpen(): void
	{
		$this->useStore('database');
		$reports = $this->collectReports();
		DB::beginTransaction();
		(new Fenced('a'))->handle(new stdClass(), fn () => DB::statement('DROP TABLE cache_locks'));
		$this->assertCount(1, $reports);
		unset($reports[0]);
		gc_collect_cycles();
		$this->assertSame(1, DB::transactionLevel());
	}

	public function testItsFencesAndThoseOfRedisDoNotMeet(): void
	{
		$this->useStore('file');
		$write = fn () => DB::table('counters')->increment('n');
		$this->runSynchronously($write, [Fenced::writes('a')]);
		// As if the laptop's clock had been far ahead.
		$this->assertSame(1, DB::table('redislock_fences')->where('fence', '>', 0)->increment('fence', 10 ** 14));
		$this->runSynchronously(function (ScriptedJob $job) use ($write): void {
			config(['redislock.store' => 'redislock']);
			$this->assertSame($job->fence(), app(Client::class)->inspect('a')['fence']);
			config(['redislock.store' => null]);
			$write();
		}, [Fenced::writes('a')->onStore('redislock')]);

		DB::transaction(fn () => (new FenceGuard(DB::getPdo()))->check('b', FenceGuard::MAX_FENCE));
		$this->runSynchronously($write, [Fenced::writes('b')]);
		$this->runSynchronously(fn (ScriptedJob $job) => $job->fencedTransaction($write), [new Fenced('b')]);
		$this->assertSame(4, $this->database->committed());
	}

	#[TestWith(['array', 'production'])]
	#[TestWith(['database', 'staging'])]
	#[TestWith(['file', 'testing'])]
	public function testElsewhereItIsAnError(string $store, string $environment): void
	{
		$this->useStore($store, $environment);
		$this->expectException(LogicException::class);
		$this->expectExceptionMessage('its driver is not "redislock"');
		$this->isFree('a');
	}
}
