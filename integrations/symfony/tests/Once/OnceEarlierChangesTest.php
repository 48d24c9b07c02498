<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\Editing\Comment;
use RedisLock\Symfony\Tests\Fence\Editing\EditingTestCase;
use RedisLock\Symfony\Tests\Fence\Editing\Rate;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A change from before once() commits with the ID. A skipped or failed call neither saves it nor hides its loss. */
#[Group('fence')]
final class OnceEarlierChangesTest extends EditingTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheFirstDeliveryCommitsAndADuplicateWithoutAChangeIsSkipped(string $driver): void
	{
		$this->start($driver);
		$this->app->entities->persist($comment = new Comment('c'));
		$this->post()->title = 'new';
		$this->assertTrue($this->step(fn () => $comment->post = $this->post()));
		$this->app->entities->clear();
		$this->post()->title = 'new';
		$this->assertFalse($this->step());
		$this->assertStored(['title' => ['new'], 'comments' => ['a', 'b', 'c']]);
	}

	#[TestWith(['orphans'])]
	#[TestWith(['decoded field'])]
	#[TestWith(['other field'])]
	#[TestWith(['new entity'])]
	public function testADuplicateWithAChangeIsRefused(string $change): void
	{
		$this->start();
		$this->step();
		$problem = $this->failureOf(fn () => $this->fenced(fn () => [match ($change) {
			'orphans' => $this->post()->comments->clear(),
			'decoded field' => $this->author()->name = 'eve',
			'other field' => $this->author()->visits++,
			'new entity' => $this->post()->addComment(new Comment('c')),
		}, $this->step()]));
		$this->assertSame('Refusal', Shop::cause($problem));
		$this->assertStored();
	}

	public function testADecodedColumnIsNoChange(): void
	{
		$this->start();
		$this->assertSame('ada', $this->author()->name);
		$count = fn () => $this->post()->attempts++;
		$this->assertSame([true, false], [$this->step($count), $this->step($count)]);
		$this->app->service('doctrine')->resetManager();
		$this->author();
		$this->assertFalse($this->step($count));
		$this->assertStored(['attempts' => [1]]);
	}

	#[TestWith(['in the callback'])]
	#[TestWith(['before the callback'])]
	public function testAFailureClosesTheManager(string $place): void
	{
		$this->start();
		$this->app->entities->persist(new Comment('c'));
		if ($place === 'before the callback') {
			$this->app->dropTables('redislock_fences');
		}
		$this->failureOf(fn () => $this->step(static fn () => throw new DomainException()));
		$this->assertSame('EntityManagerClosed', Shop::cause($this->failureOf($this->app->entities->flush(...))));
	}

	/** The check for detached entities reads every field of those that it watches. */
	#[TestWith([true])]
	#[TestWith([false])]
	public function testReadOnlyEntitiesAreNotWatched(bool $isClassReadOnly): void
	{
		$this->start();
		$entity = $this->app->entities->find($isClassReadOnly ? Rate::class : Comment::class, 1);
		if (!$isClassReadOnly) {
			$this->app->entities->getUnitOfWork()->markReadOnly($entity);
		}
		$this->failureOf(fn () => $this->step(static fn () => throw new DomainException()));
		$this->app->service('doctrine')->resetManager();
		$this->assertTrue($this->step(static fn () => $isClassReadOnly ? $entity->percent++ : $entity->text = 'x'));
	}
}
