<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing;

use App\Jobs\Deposit;
use App\Models\Counter;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\WebServer;

/** In PHP-FPM, a controller that knows nothing of locks adds 1 to its route model. */
final class FencedRouteInFpmTest extends DatabaseTestCase
{
	protected function tearDown(): void
	{
		foreach (['TEST_DATABASE', 'TEST_ROUTES', 'APP_ROUTES_CACHE', 'PGOPTIONS'] as $name) {
			putenv($name);
			unset($_ENV[$name], $_SERVER[$name]);
		}
		parent::tearDown();
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[Group('faults')]
	public function testRequestsAndQueuedJobsLoseNoUpdate(string $kind): void
	{
		$web = $this->serve($kind, processes: 3);
		$this->phpProcess('route-page.php', 'queue:work', 'redis', '--sleep=0.01');
		$answers = [];
		for ($round = 1; $round <= 10; $round++) {
			Queue::connection('redis')->bulk(array_fill(0, 5, new Deposit(Counter::find(1))));
			array_push($answers, ...$web->getAtOnce(15, ['path' => '/locked/1']));
			$this->until(static fn (): bool => Queue::connection('redis')->size() === 0);
		}
		$this->assertCount(150, array_unique(preg_grep('/^200 \d+$/', $answers)));
		$this->assertSame(200, Counter::find(1)->n);
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAPausedRequestOverwritesNothing(string $kind): void
	{
		$web = $this->serve($kind, processes: 1);
		$twoJobs = function (): void {
			$this->until(fn (): bool => !$this->store()->client()->inspect('counter:1')['held']);
			Deposit::dispatchSync(Counter::find(1));
			Deposit::dispatchSync(Counter::find(1));
		};
		$this->assertStringStartsWith('500 ', $web->whilePaused(['path' => '/locked/1', 'ttl' => 2], $twoJobs));
		$this->assertSame('200 3', $web->get(['path' => '/unlocked/1']));
		$this->assertSame('200 4', $web->get(['path' => '/locked/1']));
		$this->assertSame('200 5', $web->whilePaused(['path' => '/unlocked/1'], $twoJobs), 'the control loses both');
	}

	/** Cache::lock() tells the database nothing, so only a checkpoint can save what its holder has written. */
	#[TestWith(['/locked/1', false], 'a controller')]
	#[TestWith(['/closure/1', false], 'a closure')]
	#[TestWith(['/closure/1', true], 'a cached closure')]
	#[TestWith(['/run/1', false], 'run() in a closure')]
	#[TestWith(['/run/1', true], 'run() in a cached closure')]
	public function testACheckpointStopsAPausedRequest(string $path, bool $isCached): void
	{
		$web = $this->serve('pgsql', processes: 1, isCached: $isCached);
		$addTen = static fn () => Cache::lock('counter:1', 60)
			->block(60, static fn () => Counter::find(1)->increment('n', 10));
		$answer = $web->whilePaused(['path' => $path, 'ttl' => 2], $addTen);
		$this->assertSame([500, 10], [(int) $answer, Counter::find(1)->n]);
		$this->assertSame('200 11', $web->get(['path' => $path]));
	}

	private function serve(string $kind, int $processes, bool $isCached = true): WebServer
	{
		$this->useDatabase($kind);
		Environment::export([
			'TEST_DATABASE' => json_encode($this->database->settings()),
			'TEST_ROUTES' => $_SERVER['TEST_APPLICATION'] . '/routes/counters.php',
			'APP_ROUTES_CACHE' => $_SERVER['TEST_WORK'] . "/$this->id.routes.php",
		]);
		if ($isCached) {
			$this->assertSame(0, $this->artisanProcess('route:cache')->wait());
			// From now on, only the cache has the routes.
			Environment::export(['TEST_ROUTES' => '']);
		}
		return new WebServer($_SERVER['TEST_APPLICATION'] . '/route-page.php', $processes);
	}
}
