<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Common\Support\Report;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use ReflectionProperty;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/** What Fenced::run() says about an inner lock that is busy. */
#[Group('fence')]
final class WarningsTest extends FenceTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[TestWith([0.0, false])]
	#[TestWith([0.01, true])]
	public function testAWaitForTheCallersLock(float $wait, bool $warns): void
	{
		$this->start();
		$problem = $this->failureOf(fn () => $this->fenced(fn () => $this->fenced(fn () => $this->counter(), $wait)));
		$this->assertInstanceOf(LockHeldElsewhereException::class, $problem);
		$this->assertSame($warns, $this->hasLogged('its own process holds'));
	}

	public function testOnlyASynchronousMessageIsWarnedOfItsOwnProcess(): void
	{
		$this->start();
		$stamp = new LockStamp('a', wait: 0.01);
		$queued = [$stamp, new ReceivedStamp('async'), new ConsumedByWorkerStamp()];
		$this->fenced(fn () => $this->app->dispatch(new Work(static fn () => null), ...$queued));
		$this->assertTrue($this->hasLogged('was requeued'));
		$this->assertFalse($this->hasLogged('its own process holds'));

		$this->failureOf(fn () => $this->fenced(fn () => $this->app->handle(static fn () => null, $stamp)));
		$this->assertTrue($this->hasLogged('Work has waited in vain'));
	}

	#[TestWith([0, false])]
	#[TestWith([1, true])]
	public function testAnInnerRefusalAfterAWrite(int $amount, bool $hasWritten): void
	{
		$this->start();
		$problem = $this->failureOf(fn () => $this->fenced(function () use ($amount): void {
			$this->counter()->n += $amount;
			$this->app->entities->flush();
			$this->fenced(static fn () => null);
		}));
		// A controller answers this exception with 409, which invites its client to repeat the request.
		$this->assertSame(!$hasWritten, $problem instanceof LockHeldElsewhereException);
		$this->assertSame($hasWritten, str_contains($problem->getMessage(), 'already written under the lock "a"'));
	}

	public function testThatExceptionOnlyAdvisesWhatEndsIt(): void
	{
		$this->start();
		$write = fn () => $this->app->entities->getConnection()->executeStatement('UPDATE counters SET n = n + 1');
		$busy = $this->failureOf(fn () => $this->fenced(fn () => $this->fenced($write)));
		$this->assertInstanceOf(LockHeldElsewhereException::class, $busy);
		$this->fenced(fn () => [$write(), $this->failureOf(fn () => $this->fenced($write))]);

		$late = fn ($lock) => [$lock->once('paid', $write), $this->fenced($write)];
		$message = $this->failureOf(fn () => $this->fenced($late))->getMessage();
		$this->assertStringContainsString('Acquire all locks before you write', $message);
		$this->assertStringContainsString('catch its exception inside the callback', $message);
		$this->assertStringNotContainsString('once()', $message);
	}

	private function start(): void
	{
		(new ReflectionProperty(Report::class, 'made'))->setValue(null, []);
		$this->app = $this->shop('sqlite', ['fenced' => true]);
	}

	private function fenced(Closure $work, float $wait = 0.0): mixed
	{
		return $this->app->service('fenced')->run('a', $work, $wait);
	}

	private function counter(int $id = 1): Counter
	{
		return $this->app->entities->find(Counter::class, $id);
	}

	private function hasLogged(string $text): bool
	{
		return $this->app->service('logger')->first($text) !== null;
	}
}
