<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Packages;

use Doctrine\ORM\Mapping\Driver\AttributeDriver;
use Doctrine\ORM\Tools\SchemaTool;
use Gedmo\SoftDeleteable\Filter\SoftDeleteableFilter;
use Gedmo\SoftDeleteable\SoftDeleteableListener;
use Gedmo\Timestampable\TimestampableListener;
use Gedmo\Translatable\TranslatableListener;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Packages\Blog\Post;
use RedisLock\Symfony\Tests\Packages\Blog\Translation;

/** The reload beside gedmo/doctrine-extensions, which `integrations/symfony/test --gedmo` installs. */
final class GedmoTest extends FenceTestCase
{
	private const LONG_AGO = '2020-01-02 03:04:05';

	private Shop $app;

	private TranslatableListener $translator;

	protected function setUp(): void
	{
		$this->app = $this->shop('pgsql');
		$entities = $this->app->entities;
		$drivers = $entities->getConfiguration()->getMetadataDriverImpl()->getDriver();
		$drivers->addDriver(new AttributeDriver([__DIR__ . '/Blog'], true), __NAMESPACE__);
		$drivers->addDriver(new AttributeDriver([], true), 'Gedmo');
		$this->translator = new TranslatableListener();
		$this->translator->setDefaultLocale('en');
		$this->translator->setTranslatableLocale('en');
		$listeners = [$this->translator, new TimestampableListener(), new SoftDeleteableListener()];
		array_map($entities->getEventManager()->addEventSubscriber(...), $listeners);
		$entities->getConfiguration()->addFilter('deleted', SoftDeleteableFilter::class);
		$entities->getFilters()->enable('deleted');
		$classes = array_map($entities->getClassMetadata(...), [Post::class, Translation::class]);
		$entities->getProxyFactory()->generateProxyClasses($classes);
		$then = self::LONG_AGO;
		array_map($this->app->other->exec(...), [
			...preg_grep('/blog_/', (new SchemaTool($entities))->getCreateSchemaSql($classes)),
			"INSERT INTO blog_posts (id, title, views, updated, parent_id)
				VALUES (1, 'Hello', 0, '$then', NULL), (2, 'Yes', 0, '$then', 1), (3, 'No', 0, '$then', 1)",
			"INSERT INTO blog_translations (id, locale, object_class, field, foreign_key, content)
				VALUES (99, 'de', '" . Post::class . "', 'title', '1', 'Hallo')",
		]);
	}

	protected function tearDown(): void
	{
		$this->app->db->close();
		$this->app->other->exec('DROP TABLE blog_posts, blog_translations');
		$this->app->other->exec('DROP SEQUENCE IF EXISTS blog_translations_id_seq');
		parent::tearDown();
	}

	public function testATranslatedEntityGetsTheCurrentRowAndStaysTranslated(): void
	{
		$this->translator->setTranslatableLocale('de');
		$post = $this->app->entities->find(Post::class, 1);
		$this->app->other->exec('UPDATE blog_posts SET views = 10');
		$this->assertSame(['Hallo', 10], $this->app->handle(static fn () => [$post->title, $post->views++]));
		$this->app->entities->flush();
		$this->assertSame([11], $this->app->column("SELECT views FROM blog_posts WHERE title = 'Hello'"));
	}

	public function testAnUnflushedTranslationSurvives(): void
	{
		$this->translator->setTranslatableLocale('de');
		$this->app->entities->find(Post::class, 1)->title = 'Servus';
		$this->app->other->exec('UPDATE blog_posts SET views = 10');
		$this->app->handle(static fn ($db, $entities) => $entities->flush());
		$this->assertSame(['Servus'], $this->app->column('SELECT content FROM blog_translations'));
		$this->assertSame(['Hello'], $this->app->column('SELECT title FROM blog_posts WHERE id = 1'));
	}

	public function testAReloadIsNoUpdateForATimestamp(): void
	{
		$post = $this->app->entities->find(Post::class, 1);
		$this->app->other->exec('UPDATE blog_posts SET views = 10');
		$this->app->handle(static fn ($db, $entities) => $entities->flush());
		$this->assertSame(10, $post->views);
		$this->assertSame([self::LONG_AGO], $this->app->column('SELECT DISTINCT updated FROM blog_posts'));
	}

	public function testASoftDeletedMemberLeavesItsCollection(): void
	{
		$post = $this->app->entities->find(Post::class, 1);
		$reply = $this->app->entities->find(Post::class, 2);
		$this->assertCount(2, $post->replies->toArray());
		$this->app->other->exec("UPDATE blog_posts SET deleted = '2021-01-01' WHERE id = 2");
		$this->app->handle(static fn ($db, $entities) => $entities->flush());
		$this->assertSame([3], array_column($post->replies->toArray(), 'id'));
		$this->assertSame('2021', $reply->deleted->format('Y'));
	}
}
