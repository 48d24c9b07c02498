<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use Closure;
use DateTimeImmutable;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Tools\SchemaTool;
use DomainException;
use InvalidArgumentException;
use PDO;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\LostException;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Recipes\Entity\Product;
use RedisLock\Symfony\Tests\Recipes\Kernel;
use RedisLock\Symfony\Tests\Recipes\Recipes;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Databases;
use RedisLock\Tests\Support\Environment;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Component\Console\Tester\CommandTester;
use Symfony\Component\Mailer\Event\MessageEvent;
use Symfony\Component\Mailer\Exception\TransportException;

/** The code of docs/recipes/web-requests.md and database-only.md. */
#[Group('fence')]
final class ShopRecipesTest extends FenceTestCase
{
	private Kernel $app;

	/** Another client of the same database. */
	private PDO $other;

	/** What happens between the recipe's next read and its write. */
	private ?Closure $meanwhile = null;

	protected function tearDown(): void
	{
		$this->entities()->getConnection()->close();
		$this->app->shutdown();
		unset($this->app, $this->other);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheFormUndoesNoSale(string $driver): void
	{
		$recipes = $this->start($driver);
		$this->entities()->find(Product::class, 1);
		$this->other->exec('UPDATE product SET stock = 95 WHERE id = 1');
		$this->assertTrue($recipes->saveProduct(1, 'Renamed', 100, 100, 'a'));
		$this->assertFalse($recipes->saveProduct(1, 'Outdated', 120, 100, 'a'));
		$this->assertSame(['Renamed'], $this->column('SELECT name FROM product WHERE stock = 95'));

		$this->assertTrue($recipes->saveProduct(1, 'Renamed', 97, 95, 'a'));
		$this->other->exec('UPDATE product SET stock = stock - 2 WHERE id = 1');
		$this->assertTrue($recipes->saveProduct(1, 'Resent', 97, 95, 'a'));
		$this->assertSame(['Resent'], $this->column('SELECT name FROM product WHERE stock = 95'));

		$this->assertFails(InvalidArgumentException::class, static fn () => $recipes->saveProduct(1, 'Tea', 1, 95, ''));
		$this->assertFails(InvalidArgumentException::class, static fn () => $recipes->saveProduct(1, 'A', -1, 95, 'a'));
		$this->assertTrue($recipes->saveProduct(1, 'Renamed', 115, 95, 'a'));
		$this->assertFails(DomainException::class, static fn () => $recipes->saveProduct(4, 'Missing', 1, 100, 'a'));
		$this->assertFenced('product:1', static fn () => $recipes->saveProduct(1, 'Late', 1, 115, 'a'));
		$this->assertStock([115, 100, 100]);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testABookingAndItsMailAreCommittedTogether(string $driver): void
	{
		$recipes = $this->start($driver);
		$day = static fn (int $day) => new DateTimeImmutable("2027-05-$day");
		$book = static fn (int $from, int $to): bool => $recipes->book(7, $day($from), $day($to), 'guest@example.com');
		$count = 'SELECT COUNT(*) FROM booking UNION ALL SELECT COUNT(*) FROM messenger_messages';
		$noNight = static fn () => $recipes->book(7, $day(10), $day(10)->setTime(12, 0), 'guest@example.com');
		$this->assertFails(InvalidArgumentException::class, $noNight);
		$this->assertFenced('room:7', static fn () => $book(10, 14));
		$this->assertSame([0, 0], $this->column($count));

		// The mail is already queued when the booking is written, but a kill at that moment would leave neither.
		$this->meanwhile = function () use ($count): void {
			$this->assertSame([0, 1], $this->entities()->getConnection()->fetchFirstColumn($count));
			$this->assertSame([0, 0], $this->column($count));
		};
		$this->assertSame([true, false], [$book(10, 14), $book(13, 15)]);
		$this->assertSame([1, 1], $this->column($count));
	}

	public function testAMailOutlastsAnOutageOfTheMailServer(): void
	{
		$day = new DateTimeImmutable('2027-05-10');
		$this->start('pgsql')->book(7, $day, $day->modify('+1 day'), 'guest@example.com');
		$refuse = static fn () => throw new TransportException('The mail server is down');
		$queues = [];
		// By default, Messenger deletes a mail after its fourth attempt from the failure transport.
		foreach ([...array_fill(0, 4, 'mail'), ...array_fill(0, 4, 'failed')] as $transport) {
			$this->other->exec("UPDATE messenger_messages SET available_at = '2020-01-01'");
			$this->entities()->getConnection()->close();
			$this->app->reboot(null);
			$this->app->getContainer()->get('event_dispatcher')->addListener(MessageEvent::class, $refuse);
			$worker = new CommandTester((new Application($this->app))->find('messenger:consume'));
			$worker->execute(['receivers' => [$transport], '--limit' => 1, '--time-limit' => 60]);
			$queues[] = $this->column('SELECT queue_name FROM messenger_messages');
		}
		$this->assertSame([...array_fill(0, 3, ['mail']), ...array_fill(0, 5, ['failed'])], $queues);
	}

	public function testTheWebhookAppliesEachEventOnce(): void
	{
		$recipes = $this->start('pgsql');
		$this->assertFails(InvalidArgumentException::class, static fn () => $recipes->restock('', 1, 5));
		foreach ([0, -5] as $quantity) {
			$this->assertFails(InvalidArgumentException::class, static fn () => $recipes->restock('a', 1, $quantity));
		}
		$this->assertFails(DomainException::class, static fn () => $recipes->restock('a', 4, 5));
		$this->assertFenced('product:1', static fn () => $recipes->restock('a', 1, 5));
		$recipes->restock('a', 1, 5);
		$recipes->restock('a', 1, 5);
		$this->assertStock([105, 100, 100]);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheCheckoutSellsAllOrNothingAndOnlyOnce(string $driver): void
	{
		$recipes = $this->start($driver);
		$cart = [2 => 2, 10 => 3, 1 => 1];
		$this->assertFails(InvalidArgumentException::class, static fn () => $recipes->checkout(1, [1 => -1]));
		foreach ([1.5, '1.5', true, '01', "1\n", '1 or so', [1], null, 0] as $odd) {
			$this->assertFails(InvalidArgumentException::class, static fn () => $recipes->checkout(1, [1 => $odd]));
		}
		foreach ([[], array_fill(1, 101, 1), [1 => 1, '01' => 1], [1 => true, 2 => -5]] as $odd) {
			$this->assertFails(InvalidArgumentException::class, static fn () => $recipes->checkout(1, $odd));
		}
		$this->assertFails(DomainException::class, static fn () => $recipes->checkout(1, [1 => 1, 2 => 101]));
		$this->assertFails(DomainException::class, static fn () => $recipes->checkout(1, $cart + [4 => 1]));
		foreach (array_keys($cart) as $id) {
			$this->assertFenced("product:$id", static fn () => $recipes->checkout(1, $cart));
		}
		$this->assertStock([100, 100, 100]);

		$recipes->checkout(1, array_map(strval(...), $cart)); // as a form sends it
		$recipes->checkout(1, $cart);
		$this->assertStock([99, 98, 97]);
		$fence = fn (int $id) => $this->column("SELECT fence FROM redislock_fences WHERE resource = 'product:$id'")[0];
		$this->assertTrue($fence(1) < $fence(2) && $fence(2) < $fence(10), 'the order of the locks');
	}

	public function testTheDatabaseAloneRefusesARival(): void
	{
		$recipes = $this->start('pgsql');
		$this->other->exec("CREATE TABLE subscribers (email TEXT UNIQUE); INSERT INTO wallets VALUES (1, 199);
			CREATE TABLE articles AS SELECT 1 AS id, 'old' AS body, 1 AS version");
		array_map($recipes->subscribe(...), ['a@example.com', 'a@example.com']);
		$this->assertSame(['a@example.com'], $this->column('SELECT email FROM subscribers'));
		$this->assertSame([true, false], [$recipes->edit(1, 'a', 1), $recipes->edit(1, 'b', 1)]);
		$unlocked = 'SELECT id FROM wallets FOR UPDATE SKIP LOCKED';
		$this->meanwhile = fn () => $this->assertSame([], $this->column($unlocked));
		$recipes->addInterest(1);
		$this->assertSame([true, true, false], array_map($recipes->pay(...), [1, 1, 1]));
	}

	public function onFlush(): void
	{
		$unit = $this->entities()->getUnitOfWork();
		if ($unit->getScheduledEntityInsertions() !== [] || $unit->getScheduledEntityUpdates() !== []) {
			$this->meanwhile?->__invoke();
			$this->meanwhile = null;
		}
	}

	private function start(string $driver): Recipes
	{
		static $folder = null;
		$folder ??= Folder::make('recipes');
		$name = uniqid('recipes');
		Databases::create(Databases::dsn($driver), $name);
		$dsn = preg_replace('/dbname=\w+/', "dbname=$name", Databases::dsn($driver));
		Environment::export([
			'APP_FOLDER' => $folder,
			'REDISLOCK_DSN' => Redis::shared()->dsn,
			'DATABASE_URL' => Shop::url($dsn),
		]);
		$this->app = new Kernel('test', false);
		$this->app->boot();
		$entities = $this->entities();
		(new SchemaTool($entities))->createSchema($entities->getMetadataFactory()->getAllMetadata());
		$entities->getEventManager()->addEventListener('onFlush', $this);
		$this->other = new PDO($dsn);
		$this->other->exec("INSERT INTO product VALUES (1, 'Tea', 100), (2, 'Cup', 100), (10, 'Pot', 100)");
		$this->other->exec('INSERT INTO room VALUES (7)');
		return $this->app->getContainer()->get(Recipes::class);
	}

	private function entities(): EntityManagerInterface
	{
		return $this->app->getContainer()->get('doctrine')->getManager();
	}

	/** @return list<mixed> */
	private function column(string $sql): array
	{
		return $this->other->query($sql)->fetchAll(PDO::FETCH_COLUMN);
	}

	private function assertFails(string $class, Closure $work): void
	{
		$this->assertInstanceOf($class, $this->failureOf($work));
		$this->app->getContainer()->get('doctrine')->resetManager();
	}

	/** Lets a newer holder record its fencing token just before the work writes. */
	private function assertFenced(string $name, Closure $work): void
	{
		$overtake = "UPDATE redislock_fences SET fence = fence + 1 WHERE resource = '$name'";
		$this->meanwhile = fn () => $this->other->exec($overtake);
		$this->assertFails(LostException::class, $work);
	}

	/** @param list<int> $expected */
	private function assertStock(array $expected): void
	{
		$this->assertSame($expected, $this->column('SELECT stock FROM product ORDER BY id'));
	}
}
