<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Doctrine\ORM\Event\PostLoadEventArgs;
use Doctrine\ORM\Mapping\Driver\AttributeDriver;
use Doctrine\ORM\Tools\SchemaTool;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\Depot\NotGone;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Library\Book;
use RedisLock\Symfony\Tests\Fence\Library\Cover;
use RedisLock\Symfony\Tests\Fence\Library\Shelf;
use RedisLock\Symfony\Tests\Fence\Shop;

/** The comparison leaves the sender's changes alone. */
#[Group('fence')]
final class ReloadUnflushedTest extends FenceTestCase
{
	private Shop $app;

	protected function setUp(): void
	{
		$this->app = $this->shop('sqlite');
		$entities = $this->app->entities;
		$configuration = $entities->getConfiguration();
		$configuration->getMetadataDriverImpl()->getDriver()
			->addDriver(
				new AttributeDriver([__DIR__ . '/../Fence/Library'], true),
				'RedisLock\Symfony\Tests\Fence\Library',
			);
		$configuration->addFilter('gone', NotGone::class);
		$classes = array_map($entities->getClassMetadata(...), [Shelf::class, Book::class, Cover::class]);
		$isNative = method_exists($configuration, 'isNativeLazyObjectsEnabled')
			&& $configuration->isNativeLazyObjectsEnabled();
		if (!$isNative) {
			$entities->getProxyFactory()->generateProxyClasses($classes);
		}
		array_map($this->app->other->exec(...), [
			...preg_grep('/library_/', (new SchemaTool($entities))->getCreateSchemaSql($classes)),
			'INSERT INTO library_shelves (id) VALUES (1)',
			'INSERT INTO library_books (id, gone, shelf_id) VALUES (1, 0, 1), (2, 1, 1)',
			'INSERT INTO library_covers (id, book_id) VALUES (1, 1)',
		]);
	}

	protected function tearDown(): void
	{
		$this->app->db->close();
		foreach (['covers', 'books', 'shelves'] as $table) {
			$this->app->other->exec("DROP TABLE IF EXISTS library_$table");
		}
		unset($this->app);
		parent::tearDown();
	}

	public function testAOneToOneLinkThatTheSenderHasRemovedStaysRemoved(): void
	{
		$this->app->entities->getFilters()->enable('gone');
		$book = $this->app->entities->find(Shelf::class, 1)->books[1];
		$book->cover->book = null;
		$book->cover = null;
		$this->app->handle(static fn () => null);
		$this->app->entities->flush();
		$this->assertSame([null], $this->app->column('SELECT book_id FROM library_covers'));
	}

	public function testACollectionThatNoFlushHasSeenKeepsItsOrderAndKeys(): void
	{
		$books = $this->addBook()->shelf->books;
		$this->assertSame([2, 1, 3], $this->app->handle($books->getKeys(...)));
		$this->app->other->exec('INSERT INTO library_books (id, gone, shelf_id) VALUES (5, 0, 1)');
		$this->assertSame([9, 5, 2, 1], $this->app->handle($books->getKeys(...)));
	}

	public function testACollectionThatNoFlushHasSeenDoesNotRegainARemovedMember(): void
	{
		$book = $this->addBook();
		$books = $book->shelf->books;
		$books->removeElement($book);
		$book->shelf = null;
		$this->assertSame([2, 1], $this->app->handle($books->getKeys(...)));
		$this->app->entities->flush();
		$this->assertSame([2, 1], $this->app->handle($books->getKeys(...)));
	}

	/**
	 * A property that a postLoad listener has rewritten can look like an unflushed change, and so cause an
	 * OptimisticLockException for an entity that the application has not changed. The listener avoids that by
	 * registering its value as Doctrine's original data.
	 */
	public function testATranslatingListenerDoesNotEraseAnUnflushedChange(): void
	{
		$this->app->entities->getEventManager()->addEventListener('postLoad', new class {
			public function postLoad(PostLoadEventArgs $event): void
			{
				[$book, $unit] = [$event->getObject(), $event->getObjectManager()->getUnitOfWork()];
				foreach ($book instanceof Book ? ['title' => 'Titel', 'summary' => 'Inhalt'] : [] as $field => $text) {
					$book->$field = $text;
					$unit->setOriginalEntityProperty(spl_object_id($book), $field, $text);
				}
			}
		});
		$book = $this->app->entities->find(Book::class, 1);
		$book->summary = 'Neu';
		$this->assertSame(['Titel', 'Neu'], $this->app->handle(static fn () => [$book->title, $book->summary]));
		$this->app->entities->flush();
		$this->assertSame(['title Neu'], $this->app->column(
			"SELECT title || ' ' || summary FROM library_books WHERE id = 1",
		));
	}

	public function testAListenerThatOverwritesAnUnflushedChangeIsAConflict(): void
	{
		$this->app->entities->getEventManager()->addEventListener('postLoad', new class {
			public function postLoad(PostLoadEventArgs $event): void
			{
				if ($event->getObject() instanceof Book) {
					$event->getObject()->summary = 'about ' . $event->getObject()->title;
				}
			}
		});
		$this->app->entities->find(Book::class, 1)->summary = 'mine';
		$this->app->other->exec("UPDATE library_books SET title = 'new'");
		$conflict = $this->failureOf(fn () => $this->app->handle(static fn () => null));
		$this->assertStringContainsString('Book::$summary was changed before the lock', $conflict->getMessage());
	}

	private function addBook(): Book
	{
		$book = new Book();
		[$book->id, $book->shelf] = [9, $this->app->entities->find(Shelf::class, 1)];
		$book->shelf->books->initialize();
		$book->shelf->books->add($book);
		$this->app->entities->persist($book);
		$this->app->entities->flush();
		return $book;
	}
}
