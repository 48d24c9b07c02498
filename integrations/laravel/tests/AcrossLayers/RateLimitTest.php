<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use App\Jobs\ScriptedJob;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;

/** The recipe "Rate limits", from its page. */
final class RateLimitTest extends ContendedQueueTestCase
{
	public function testTwoJobsInTwoSecondsWithOneTryEach(): void
	{
		$page = file_get_contents(__DIR__ . '/../../../../docs/laravel/jobs.md');
		$this->assertSame(1, preg_match('/^## Rate limits\n.*?```php\n[^`]*?(return [^`]+?;)/ms', $page, $recipe));
		$middleware = eval("use RedisLock\\Laravel\\Fenced; $recipe[1]");
		// A job gets its permit between these two times, however busy the machine is.
		[$delivered, $runs] = [0, []];
		Queue::before(function () use (&$delivered) {
			$delivered = microtime(true);
		});
		$work = function () use (&$delivered, &$runs) {
			$runs[] = ['delivered' => $delivered, 'started' => microtime(true)];
		};
		array_map(fn () => dispatch(new ScriptedJob($work, $middleware)), range(1, 4));

		$others = array_map(fn () => tap($this->store()->semaphore('api', 2, 600))->acquire(), [1, 2]);
		$this->runJobs();
		$this->assertSame([1, []], [$this->refusals(), $runs]);
		array_map(fn ($permit) => $permit->release(), $others);
		$this->until(function () {
			$this->runJobs();
			return $this->jobsInQueue() === 0;
		});
		$this->assertCount(4, $runs);
		foreach ([2, 3] as $index) {
			$this->assertGreaterThan(1.95, $runs[$index]['started'] - $runs[$index - 2]['delivered']);
		}
		$this->assertNothingLeft();
	}
}
