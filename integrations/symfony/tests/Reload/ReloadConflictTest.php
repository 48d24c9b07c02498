<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Reload;

use Closure;
use Doctrine\ORM\OptimisticLockException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\App\Entity\Money;
use RedisLock\Symfony\Tests\Fence\Shapes\Basket;
use RedisLock\Symfony\Tests\Fence\Shapes\Contract;
use RedisLock\Symfony\Tests\Fence\Shapes\Instalment;
use RedisLock\Symfony\Tests\Fence\Shapes\Line;
use RedisLock\Symfony\Tests\Fence\Shapes\ShapesTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** What the reload cannot bring up to date is never saved. */
#[Group('fence')]
final class ReloadConflictTest extends ShapesTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[TestWith(['pgsql', 10])]
	#[TestWith(['mysql', 10])]
	#[TestWith(['sqlite', 10])]
	#[TestWith(['sqlite', 2])]
	public function testAnUnflushedValueIsRefusedBeforeTheHandler(string $driver, int $stored): void
	{
		$this->start($driver);
		$this->basket()->number++;
		$this->app->other->exec('UPDATE shape_baskets SET ' . $this->app->db->quoteIdentifier('order') . " = $stored");
		$this->assertConflict('Basket::$number was changed before the lock', $this->mustNotRun(...));
	}

	#[TestWith(['other', true])]
	#[TestWith(['own', false])]
	public function testAnUnflushedTextOnlyConflictsWithAnotherText(string $stored, bool $conflicts): void
	{
		$this->start();
		$this->basket()->name = 'own';
		$this->app->other->exec("UPDATE shape_baskets SET name = '$stored'");
		if ($conflicts) {
			$this->assertConflict('Basket::$name was changed before the lock', $this->mustNotRun(...));
		} else {
			$this->handle(static fn () => null);
		}
		$this->assertSame([$stored], $this->app->column('SELECT name FROM shape_baskets WHERE id = 1'));
	}

	public function testAReadOnlyEntityHasNoConflict(): void
	{
		$this->start();
		$this->app->entities->getUnitOfWork()->markReadOnly($this->line());
		$this->line()->quantity = 0;
		$this->app->other->exec('UPDATE shape_lines SET quantity = 10');
		$this->handle(static fn () => null);
		$this->assertSame(10, $this->quantity());
	}

	#[TestWith(['column', 'pgsql'])]
	#[TestWith(['column', 'mysql'])]
	#[TestWith(['column', 'sqlite'])]
	#[TestWith(['embeddable', 'sqlite'])]
	#[TestWith(['member', 'sqlite'])]
	#[TestWith(['removal', 'sqlite'])]
	public function testHalfOfATransferToADeletedRowIsNotSaved(string $change, string $driver): void
	{
		$this->start($driver);
		$gone = $this->basket(3);
		$this->app->other->exec('DELETE FROM shape_slots WHERE basket_id = 3');
		$this->app->other->exec('DELETE FROM shape_baskets WHERE id = 3');
		$this->assertConflict('was deleted before the lock', fn () => [$this->line()->quantity--, match ($change) {
			'column' => $gone->number++,
			'embeddable' => $gone->total = new Money(200, 'EUR'),
			'member' => $gone->lines->add(new Line(39, $gone)),
			'removal' => $this->app->entities->remove($gone),
		}]);
		$this->assertSame(1, $this->quantity());
	}

	public function testNorIsOneFromBeforeTheLock(): void
	{
		$this->start();
		$this->line()->quantity--;
		$this->line(21)->quantity++;
		$this->app->other->exec('DELETE FROM shape_lines WHERE id = 21');
		$this->assertConflict('Line::$quantity was changed before the lock', $this->mustNotRun(...));
		$this->assertSame(1, $this->quantity());
	}

	public function testEveryDeletedEntityIsWatched(): void
	{
		$this->start();
		foreach (range(100, 150) as $id) {
			$this->app->entities->persist($last = new Line($id, $this->basket()));
		}
		$this->app->entities->flush();
		$this->app->other->exec('DELETE FROM shape_lines WHERE id >= 100');
		$this->assertConflict('was deleted before the lock', static fn () => $last->quantity++);
	}

	#[TestWith(['read', 2])]
	#[TestWith(['remove', 1])]
	#[TestWith(['clear', 1])]
	#[TestWith(['detach', 1])]
	#[TestWith(['reset', 1])]
	public function testAHarmlessUseOfADeletedEntity(string $use, int $quantity): void
	{
		$this->start();
		$gone = $this->line(21);
		$this->app->other->exec('DELETE FROM shape_lines WHERE id = 21');
		$this->handle(fn ($entities) => match ($use) {
			'read' => $this->line()->quantity += $gone->quantity,
			'remove' => $entities->remove($gone),
			'clear' => [$entities->clear(), $gone->quantity++],
			'detach' => [$entities->detach($gone), $gone->quantity++],
			'reset' => [$this->app->service('doctrine')->resetManager(), $gone->quantity++],
		});
		$this->assertSame($quantity, $this->quantity());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAReadonlyValueIsNotSavedOverANewerOne(string $driver): void
	{
		$this->start($driver);
		$this->app->entities->persist($instalment = new Instalment(1, $this->app->entities->find(Contract::class, 1)));
		$this->app->entities->flush();
		$this->app->other->exec('UPDATE shape_instalments SET progress_paid = 50');
		$this->handle(static fn () => $instalment->comment = 'another column');
		$this->assertConflict('cannot change a readonly property', static fn () => $instalment->progress->paid++);
		$this->assertSame([50], $this->app->column('SELECT progress_paid FROM shape_instalments'));
	}

	private function start(string $driver = 'sqlite'): void
	{
		$this->app = $this->shapes($driver);
		self::fill($this->app);
	}

	private function handle(Closure $work): void
	{
		$this->app->handle(static fn ($db, $entities) => [$work($entities), $entities->flush()]);
	}

	private function assertConflict(string $reason, Closure $work): void
	{
		$problem = $this->failureOf(fn () => $this->handle($work));
		$this->assertInstanceOf(OptimisticLockException::class, $problem->getPrevious() ?? $problem);
		$this->assertStringContainsString($reason, $problem->getMessage());
		$this->assertFalse($this->app->entities->isOpen(), 'a later flush must not save the refused change');
	}

	private function mustNotRun(): never
	{
		$this->fail('The handler has run.');
	}

	private function basket(int $id = 1): Basket
	{
		return $this->app->entities->find(Basket::class, $id);
	}

	private function line(int $id = 11): Line
	{
		return $this->app->entities->find(Line::class, $id);
	}

	private function quantity(): int
	{
		return $this->app->column('SELECT quantity FROM shape_lines WHERE id = 11')[0];
	}
}
