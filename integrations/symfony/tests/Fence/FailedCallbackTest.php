<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use Closure;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\Editing\EditingTestCase;
use RedisLock\Symfony\Tests\Fence\Editing\Label;

/** An exception from the callback of run() only closes the entity manager if there is something to discard. */
#[Group('fence')]
final class FailedCallbackTest extends EditingTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testACallbackThatHasOnlyReadLeavesTheManagerOpen(string $driver): void
	{
		$this->start($driver);
		$post = $this->post();
		$this->throwAfter(fn () => [$this->author()->name, $post->labels->toArray(), $post->comments->toArray()]);
		$this->fenced(static fn () => $post->attempts++);
		$this->assertStored(['attempts' => [1]]);
	}

	public function testAnOuterCallbackMayGoOn(): void
	{
		$this->start();
		$post = $this->post();
		$this->fenced(fn () => [$this->throwAfter(static fn () => null), $post->attempts++], 'outer');
		$this->assertStored(['attempts' => [1]]);
	}

	public function testAnOuterCallbackMaySaveItsEntitiesAndThenClearThem(): void
	{
		$this->start();
		$this->fenced(function (): void {
			for ($batch = 1; $batch <= 2; $batch++) {
				$post = $this->post();
				$this->throwAfter(static fn () => null);
				$post->attempts++;
				$this->app->entities->flush();
				$this->app->entities->clear();
			}
		}, 'outer');
		$this->assertStored(['attempts' => [2]]);
	}

	#[TestWith(['orphans'])]
	#[TestWith(['links'])]
	#[TestWith(['explicit tracking'])]
	#[TestWith(['decoded field'])]
	#[TestWith(['rolled back'])]
	public function testAChangeThatIsHardToSeeClosesIt(string $change): void
	{
		$this->start();
		$entities = $this->app->entities;
		$this->throwAfter(fn () => match ($change) {
			'orphans' => $this->post()->comments->clear(),
			'links' => $this->post()->labels->clear(),
			'explicit tracking' => $entities->find(Label::class, 1)->uses++,
			'decoded field' => $this->author()->name = 'eve',
			'rolled back' => $this->app->db->transactional(
				fn () => [$this->post()->attempts++, $entities->flush(), throw new DomainException()],
			),
		});
		$this->assertFalse($entities->isOpen());
		$this->assertStored();
	}

	public function testAnEntityThatTheCallerThenDetachesIsNotChangedInSilence(): void
	{
		$this->start();
		$post = $this->post();
		$this->throwAfter(static fn () => null);
		$this->app->service('doctrine')->resetManager();
		$problem = $this->failureOf(fn () => $this->fenced(static fn () => $post->attempts++));
		$this->assertStringContainsString('Load the entity again', $problem->getMessage());
	}

	private function throwAfter(Closure $work): void
	{
		$problem = $this->failureOf(fn () => $this->fenced(static fn () => [$work(), throw new DomainException()]));
		$this->assertInstanceOf(DomainException::class, $problem);
	}
}
