<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Queue;

use App\Jobs\OverlappingJob;
use App\Jobs\ScriptedJob;
use App\Jobs\UniqueJob;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Laravel\Horizon\Contracts\JobRepository;
use Laravel\Horizon\Jobs\RetryFailedJob;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\QueueTestCase;

/** What only Horizon has. `test 12 --horizon` also runs the other tests of queued jobs with its workers. */
#[Group('horizon')]
final class HorizonTest extends QueueTestCase
{
	protected function environment(): array
	{
		return parent::environment() + ['HORIZON_PREFIX' => "$this->id-horizon:"];
	}

	public function testEachRetryRestartsRequeueFor(): void
	{
		$this->freezeTime();
		$failures = 0;
		Cache::lock('a', 1000)->get();
		$fenced = (new Fenced('a'))->releaseAfter(5, 5)->requeueFor(600);
		dispatch(new ScriptedJob(fn () => null, [$fenced], failed: function () use (&$failures) {
			$failures++;
		}));
		$retried = [];
		foreach ([1, 2, 3] as $round) {
			for ($seconds = 0; $failures < $round && $seconds < 2000; $seconds += 100) {
				Artisan::call('queue:work', ['--once' => true, '--sleep' => 0]);
				$this->travel(100)->seconds();
			}
			$this->assertSame(800, $seconds, "round $round");
			$retried[] = $id = app(JobRepository::class)->getFailed()->pluck('id')->diff($retried)->sole();
			dispatch(new RetryFailedJob($id));
		}
	}

	public function testJobsUnderASupervisor(): void
	{
		dispatch(new UniqueJob('unique'));
		dispatch(new OverlappingJob('alone'));
		// Horizon starts its workers with PHP_BINARY alone, which lacks the extensions of this test.
		$supervisor = $this->phpProcess(
			'-r',
			'require "vendor/autoload.php";'
				. ' Laravel\Horizon\WorkerCommandString::$command = array_pop($_SERVER["argv"]);'
				. ' require "artisan";',
			'horizon:supervisor',
			"$this->id:test",
			'redis',
			'--balance=off',
			'--sleep=1',
			'exec ' . implode(' ', array_map(escapeshellarg(...), $this->php())) . ' artisan horizon:work',
		);
		try {
			foreach (['unique', 'alone'] as $id) {
				$this->assertHeard('begun', $id);
				$this->assertHeard('done', $id);
			}
			$this->until(fn () => $this->jobsInQueue() === 0);
			$this->assertSame([], $this->redis()->keys($this->key('laravel*')));
		} finally {
			$supervisor->signal(SIGTERM);
			$supervisor->wait();
		}
	}
}
