<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Unique;

use App\Jobs\ScriptedJob;
use App\Jobs\UniqueScriptedJob;
use App\Models\Note;
use Closure;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Tests\Support\ParityTestCase;

/** Where Laravel leaves the lock of a unique job on the sync queue, so do we. Ours ends after 31 days. */
final class SyncQueueLockTest extends ParityTestCase
{
	protected function tearDown(): void
	{
		ScriptedJob::$scripts = [];
		parent::tearDown();
	}

	public function testAJobThatReleasesItself(): void
	{
		$this->assertStays(static function (): void {
			dispatch(new UniqueScriptedJob(static fn ($job) => $job->release(), []))->onConnection('sync');
		});
	}

	public function testAModelThatIsMissingAfterTheCommit(): void
	{
		DB::statement('CREATE TABLE notes (id int)');
		$this->assertStays(function (): void {
			$job = new UniqueScriptedJob(static fn () => null, [], (new Note())->newFromBuilder(['id' => 1]));
			DB::beginTransaction();
			dispatch($job)->onConnection('sync')->afterCommit();
			$this->assertSame('ModelNotFoundException', self::attempt(DB::commit(...)));
		});
	}

	public function testAnIdThatChangesBeforeARollback(): void
	{
		$this->assertStays(static function (): void {
			DB::beginTransaction();
			dispatch($job = new UniqueScriptedJob(static fn () => null, []))->onConnection('sync')->afterCommit();
			$job->data = 'changed';
			DB::rollBack();
		});
	}

	private function assertStays(Closure $scenario): void
	{
		$this->assertBoth(true, function () use ($scenario): bool {
			$scenario();
			gc_collect_cycles();
			$this->app->terminate();
			$days = $this->days(self::uniqueName(new UniqueScriptedJob(static fn () => null, [])));
			return $days === ($this->cacheStore === 'stock' ? null : 31);
		});
	}
}
