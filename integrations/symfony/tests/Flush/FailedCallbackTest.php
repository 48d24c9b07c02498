<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Flush;

use Closure;
use Doctrine\DBAL\LockMode;
use Doctrine\ORM\Events;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\Editing\Author;
use RedisLock\Symfony\Tests\Fence\Editing\Comment;
use RedisLock\Symfony\Tests\Fence\Editing\EditingTestCase;
use RedisLock\Symfony\Tests\Fence\Editing\Label;
use RedisLock\Symfony\Tests\Fence\Editing\Post;
use RedisLock\Symfony\Tests\Fence\Shop;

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

	#[TestWith(['nothing', true])]
	#[TestWith(['the same field', false])]
	#[TestWith(['a new entity', false])]
	#[TestWith(['a new member', false])]
	#[TestWith(['the same collection', false])]
	#[TestWith(['another entity', false])]
	public function testOnlyItsOwnChangeMakesAFailedCallbackCloseTheManager(string $change, bool $isOpen): void
	{
		$this->start();
		$this->author()->visits++;
		$this->post()->addComment($member = new Comment('own'));
		$this->app->entities->persist($new = new Comment('new'));
		$problem = $this->failureOf(fn () => $this->fenced(fn () => [match ($change) {
			'nothing' => $this->post()->comments->count(),
			'the same field' => $this->author()->visits++,
			'a new entity' => $new->text = 'x',
			'a new member' => $member->text = 'x',
			'the same collection' => $this->post()->addComment(new Comment('x')),
			'another entity' => $this->app->entities->find(Author::class, 2)->visits++,
		}, throw new DomainException()]));
		$this->assertInstanceOf(DomainException::class, $problem);
		$this->assertSame($isOpen, $this->app->entities->isOpen());
	}

	#[TestWith(['the post'])]
	#[TestWith(['only its comments'])]
	public function testNewEntitiesThatReachEachOtherAreNotCopiedForEachOfThem(string $persisted): void
	{
		$this->start();
		$post = new Post();
		$post->id = 2;
		array_map(static fn () => $post->addComment(new Comment()), range(1, 1000));
		array_map($this->app->entities->persist(...), $persisted === 'the post' ? [$post] : [...$post->comments]);
		$before = memory_get_usage();
		$used = $this->app->service('fenced')->run('a', static fn (): int => memory_get_usage(), flush: false);
		$this->assertLessThan(10 << 20, $used - $before);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAnObjectThatSeveralChangesShareIsComparedForEachOfThem(bool $isChanged): void
	{
		$this->start();
		$entities = $this->app->entities;
		[$first, $second] = $this->post()->comments->toArray();
		$first->post = new Post();
		$second->post = $first->post;
		$this->throwAfter(static function () use ($entities, $first, $second, $isChanged): void {
			$entities->refresh($first);
			$second->post->attempts += (int) $isChanged;
		});
		$this->assertSame(!$isChanged, $entities->isOpen());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testACatchBlockSavesAFailureAfterTheCallbackHasFlushed(string $driver): void
	{
		$this->start($driver);
		$this->throwAfter(function (): void {
			$this->post()->attempts++;
			$this->app->entities->flush();
			// This rollback undoes no write.
			$this->app->db->transactional(fn () => [
				$this->app->entities->refresh($this->post(), LockMode::PESSIMISTIC_WRITE),
				throw new DomainException(),
			]);
		});
		$this->post()->title = 'fail';
		$this->app->entities->flush();
		$this->assertStored(['title' => ['fail'], 'attempts' => [1]]);
	}

	#[TestWith(['by the callback'])]
	#[TestWith(['by the caller'])]
	public function testAChangeThatAListenerHasRejectedIsNeverSaved(string $who): void
	{
		$this->start();
		$entities = $this->app->entities;
		$entities->getEventManager()->addEventListener(Events::onFlush, new class {
			public function onFlush(): void
			{
				throw new DomainException();
			}
		});
		$change = fn () => $this->post()->attempts++;
		if ($who === 'by the caller') {
			$change();
			$change = static fn () => null;
		}
		$this->assertInstanceOf(DomainException::class, $this->failureOf(fn () => $this->fenced($change)));
		$this->assertFalse($entities->isOpen());
		$this->assertStored();
	}

	#[TestWith(['nothing', true])]
	#[TestWith(['flush and reset', true])]
	#[TestWith(['reset', false])]
	#[TestWith(['reset and flush', false])]
	#[TestWith(['clear', false])]
	public function testAnOuterCallbackKeepsItsChangesOrFails(string $reaction, bool $isSaved): void
	{
		$this->start();
		$flush = $this->app->entities->flush(...);
		$reset = $this->app->service('doctrine')->resetManager(...);
		$outer = function () use ($reaction, $flush, $reset): void {
			$this->post()->attempts++;
			$this->throwAfter(static fn () => null);
			match ($reaction) {
				'nothing' => null,
				'flush and reset' => [$flush(), $reset()],
				'reset' => $reset(),
				'reset and flush' => [$reset(), $this->app->entities->flush()],
				'clear' => $this->app->entities->clear(),
			};
			$this->author()->visits++;
		};
		if ($isSaved) {
			$this->fenced($outer, 'outer');
		} else {
			$problem = $this->failureOf(fn () => $this->fenced($outer, 'outer'));
			$this->assertStringContainsString('An inner run() has failed', $problem->getMessage());
		}
		$this->assertStored($isSaved ? ['attempts' => [1], 'visits' => [1, 0]] : []);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAnOuterCallbackMayGoOnIfItsChangesWereCommittedBeforeARollback(bool $isInTransaction): void
	{
		$this->start();
		$this->fenced(function () use ($isInTransaction): void {
			$this->post()->attempts++;
			$this->post()->addComment(new Comment('outer'));
			$this->throwAfter(function () use ($isInTransaction): void {
				$flush = fn () => $this->app->entities->flush();
				if ($isInTransaction) {
					$this->app->db->transactional($flush);
				} else {
					$flush();
				}
				$this->app->db->beginTransaction();
				$this->post()->attempts++;
				$flush();
				$this->app->db->rollBack();
			});
			$this->app->service('doctrine')->resetManager();
			$this->author()->visits++;
		}, 'outer');
		$this->assertSame([1], $this->app->column("SELECT COUNT(*) FROM edit_comments WHERE text = 'outer'"));
		$this->app->other->exec("DELETE FROM edit_comments WHERE text = 'outer'");
		$this->assertStored(['attempts' => [1], 'visits' => [1, 0]]);
	}

	/** @param list<string> $steps */
	#[TestWith([['begin', 'sql', 'rollBack', 'flush']])]
	#[TestWith([['begin', 'flush', 'begin', 'sql', 'rollBack', 'commit']])]
	#[TestWith([['begin', 'begin', 'flush', 'commit', 'commit', 'begin', 'sql', 'rollBack']])]
	public function testAnOuterCallbackMayGoOnIfOnlyOtherWritesWereRolledBack(array $steps): void
	{
		$this->start();
		$db = $this->app->db;
		$db->setNestTransactionsWithSavepoints(true);
		$take = fn (string $step) => match ($step) {
			'begin' => $db->beginTransaction(),
			'sql' => $db->executeStatement('DELETE FROM edit_comments'),
			'flush' => $this->app->entities->flush(),
			'commit' => $db->commit(),
			'rollBack' => $db->rollBack(),
		};
		$this->fenced(function () use ($steps, $take): void {
			$this->post()->attempts++;
			$this->throwAfter(static fn () => array_map($take, $steps));
			$this->app->service('doctrine')->resetManager();
			$this->author()->visits++;
		}, 'outer');
		$this->assertStored(['attempts' => [1], 'visits' => [1, 0]]);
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
