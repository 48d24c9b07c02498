<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use Doctrine\ORM\Event\PostLoadEventArgs;
use Doctrine\ORM\Event\PreUpdateEventArgs;
use Doctrine\ORM\Events;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** A listener stores each note in capitals, so Doctrine takes a loaded one for changed. */
#[Group('fence')]
final class OnceDecodedColumnsTest extends FenceTestCase
{
	private Shop $app;

	private int $updates = 0;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testANoteThatWasOnlyReadKeepsTheOtherProcesssValue(string $driver): void
	{
		$note = $this->start($driver);
		$this->app->other->exec("UPDATE notes SET body = 'NEW'");
		$this->pay('first', fn () => $this->app->db->executeStatement('UPDATE counters SET n = 1 WHERE id = 2'));
		$this->pay('second', fn () => $this->app->entities->find(Counter::class, 1)->n++);
		$this->assertSame([['NEW'], [1, 1], 'old'], [$this->app->notes(), $this->app->counters(), $note->body]);
	}

	public function testTheCallbacksOwnChangeIsSaved(): void
	{
		$note = $this->start();
		$this->app->other->exec("UPDATE notes SET body = 'NEW'");
		$this->pay('first', static fn () => null);
		$this->pay('second', static fn () => $note->body = 'own');
		$this->assertSame(['OWN'], $this->app->notes());
	}

	public function testWithoutARivalTheFlushIsDoctrines(): void
	{
		$this->start();
		$this->pay('first', static fn () => null);
		$this->assertSame([['OLD'], 1], [$this->app->notes(), $this->updates]);
	}

	public function postLoad(PostLoadEventArgs $event): void
	{
		if ($event->getObject() instanceof Note) {
			$event->getObject()->body = strtolower($event->getObject()->body);
		}
	}

	public function preUpdate(PreUpdateEventArgs $event): void
	{
		if ($event->getObject() instanceof Note) {
			$event->getObject()->body = strtoupper($event->getObject()->body);
			$this->updates++;
		}
	}

	private function start(string $driver = 'sqlite'): Note
	{
		$this->app = $this->shop($driver, ['once' => true]);
		$this->app->entities->getEventManager()->addEventListener([Events::postLoad, Events::preUpdate], $this);
		$this->app->other->exec("INSERT INTO notes (body) VALUES ('OLD')");
		return $this->app->entities->getRepository(Note::class)->findOneBy([]);
	}

	private function pay(string $id, Closure $callback): void
	{
		$this->assertTrue($this->app->service('once')->run($id, $callback));
	}
}
