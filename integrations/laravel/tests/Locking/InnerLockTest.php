<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use Fiber;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Log;
use Illuminate\Support\Facades\Queue;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\NotAcquiredException;
use ReflectionProperty;

/** What is logged when a callback of run() does not get a further lock. */
final class InnerLockTest extends RunTestCase
{
	public function testAWaitForTheCallersLock(): void
	{
		$this->useDatabase('sqlite');
		$this->assertSame('', $this->logOf(static fn () => self::inner(0.01)));
		$this->useEnvironment('production');
		$this->assertSame('', $this->logOf(static fn () => self::inner(0)));
		$this->assertSame('', $this->logOf(static fn () => (new Fiber(self::inner(...)))->start(0.01)));
		$this->assertStringContainsString('its own process holds', $this->logOf(static fn () => self::inner(0.01)));
	}

	public function testOnlyASynchronousJobIsWarnedOfItsOwnProcess(): void
	{
		$this->useDatabase('sqlite');
		$this->useEnvironment('production');
		$middleware = [Fenced::writes('counter:1')->waitFor(0.01)];
		$job = new ScriptedJob(static fn () => null, $middleware);
		Queue::connection('database')->pushOn($this->id, $job);

		$log = $this->logOf(fn () => [$this->runNextJob(), self::inner(0)]);
		$this->assertStringContainsString('A job found its lock held', $log);
		$this->assertStringNotContainsString('its own process holds', $log);

		$log = $this->logOf(static fn () => dispatch_sync($job));
		$this->assertStringContainsString('ScriptedJob has waited in vain', $log);
	}

	public function testARefusalIsLoggedEachTimeThatItFollowsAWrite(): void
	{
		$this->useDatabase('sqlite');
		$this->assertSame('', $this->logOf(static fn () => [Counter::find(1), self::inner(0)]));
		$work = static fn () => [self::add(), self::inner(0)];
		$this->assertStringContainsString('already written under the lock "counter:1"', $this->logOf($work));
		$this->assertStringContainsString('already written', $this->logOf($work));
	}

	public function testThatWarningOnlyAdvisesWhatEndsIt(): void
	{
		$this->useDatabase('sqlite');
		$log = $this->logOf(static fn () => [Fenced::once('paid', static fn () => self::add()), self::inner(0)]);
		$this->assertStringNotContainsString('once()', $log);

		$this->assertStringContainsString('Acquire all locks before you write', $log);
		$lockFirst = static fn () => Fenced::writes('counter:1')->waitFor(0)->run(static fn () => self::add());
		$this->assertSame('', $this->logOf($lockFirst));

		$this->assertStringContainsString('catch its exception inside the callback', $log);
		// Leave the test environment, in which nothing is logged to a spy.
		$this->useEnvironment('local');
		$spy = Log::spy();
		self::fenced(fn () => [
			self::add(),
			$this->assertThrows(static fn () => self::inner(0), NotAcquiredException::class),
		]);
		$spy->shouldNotHaveReceived('warning');
		$this->assertCounters(2, 0);
	}

	private static function inner(float $wait): void
	{
		Fenced::writes('counter:1')->waitFor($wait)->run(static fn () => null);
	}

	private function logOf(Closure $work): string
	{
		(new ReflectionProperty(Report::class, 'made'))->setValue(null, []);
		$log = '';
		Event::listen(static function (MessageLogged $event) use (&$log): void {
			$log .= $event->message;
		});
		$this->assertThrows(static fn () => self::fenced($work), NotAcquiredException::class, 'not re-entrant');
		return $log;
	}
}
