<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use App\Models\Wallet;
use DomainException;
use Illuminate\Auth\GenericUser;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Gate;
use Illuminate\Support\Facades\Mail;
use Illuminate\Support\Facades\Route;
use Illuminate\Testing\TestResponse;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Recipes\DatabaseOnly;
use RedisLock\Laravel\Tests\Recipes\Shop\Booking;
use RedisLock\Laravel\Tests\Recipes\Shop\Product;
use RedisLock\Laravel\Tests\Recipes\Shop\Sale;
use RedisLock\Laravel\Tests\Recipes\Shop\Stock;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;

/** The code of docs/recipes/web-requests.md and database-only.md. */
final class ShopRecipesTest extends DatabaseTestCase
{
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheFormUndoesNoSale(string $kind): void
	{
		$this->openShop($kind);
		$formId = '6f1c2b0e-3d4a-4e5f-8a9b-0c1d2e3f4a5b';
		$save = fn (string $name, int $stock, int $shown, int $id = 1): TestResponse => $this->putJson(
			"/products/$id",
			['name' => $name, 'stock' => "$stock", 'shown_stock' => "$shown", 'form_id' => $formId],
		);
		$this->database->pdo->exec('UPDATE products SET stock = 95 WHERE id = 1');
		$save('Renamed', 100, 100)->assertRedirect();
		$save('Outdated', 120, 100)->assertJsonValidationErrorFor('stock');
		$save('Outdated again', 120, 100)->assertJsonValidationErrorFor('stock');
		$save('Missing', 120, 100, id: 4)->assertNotFound();
		$this->assertSame(['Renamed'], $this->column('SELECT name FROM products WHERE stock = 95'));

		$save('Renamed', 97, 95)->assertRedirect();
		$this->database->pdo->exec('UPDATE products SET stock = stock - 2 WHERE id = 1');
		$save('Resent', 97, 95)->assertRedirect();
		$this->assertSame(['Resent'], $this->column('SELECT name FROM products WHERE stock = 95'));

		$save('Renamed', 115, 95)->assertRedirect();
		Product::updating(fn () => $this->overtake('product:1'));
		$save('Late', 1, 115)->assertInternalServerError();
		$this->assertStock([115, 100, 100]);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testABookingAndItsMailAreCommittedTogether(string $kind): void
	{
		$this->openShop($kind);
		$book = fn (int $from, int $to): TestResponse =>
			$this->postJson('/rooms/7/bookings', ['arrival' => "2027-05-$from", 'departure' => "2027-05-$to"]);
		$rows = fn (): array => $this->column('SELECT COUNT(*) FROM bookings UNION ALL SELECT COUNT(*) FROM jobs');
		Booking::created(fn () => $this->overtake('room:7'));
		$book(10, 14)->assertInternalServerError();
		$this->assertSame([0, 0], $rows());

		// Look at what a kill would leave, directly before and after the commit.
		$states = [];
		$look = static function () use (&$states, $rows): void {
			$states[] = $rows();
		};
		Booking::flushEventListeners();
		Booking::created(static fn () => DB::afterCommit($look));
		Event::listen(TransactionCommitting::class, $look);
		$book(10, 14)->assertCreated();
		$this->assertSame([[0, 0], [1, 1]], $states);

		$book(13, 15)->assertJsonValidationErrorFor('arrival');
		$this->runNextJob();
		$this->assertSame([1, 0], $rows());
		$this->assertCount(1, Mail::getSymfonyTransport()->messages());
	}

	public function testTheWithdrawalReadsItsWalletUnderTheLock(): void
	{
		$this->openShop('pgsql');
		$this->database->pdo->exec('CREATE TABLE wallets AS SELECT 1 AS id, 1000 AS cents');
		Wallet::retrieved(function (): void {
			Wallet::flushEventListeners();
			$this->database->pdo->exec('UPDATE wallets SET cents = 150');
		});
		$this->postJson('/wallets/1/withdraw')->assertOk();
		$this->postJson('/wallets/1/withdraw')->assertUnprocessable();
		$this->assertSame([50], $this->column('SELECT cents FROM wallets'));
	}

	public function testTheWebhookAppliesEachEventOnce(): void
	{
		$stock = $this->openShop('pgsql');
		$this->assertThrows(static fn () => $stock->restock('', 1, 5), InvalidArgumentException::class);
		foreach ([0, -5] as $quantity) {
			$this->assertThrows(static fn () => $stock->restock('a', 1, $quantity), InvalidArgumentException::class);
		}
		$this->assertThrows(static fn () => $stock->restock('a', 4, 5), ModelNotFoundException::class);
		$stock->restock('a', 1, 5);
		$stock->restock('a', 1, 5);
		Product::updating(fn () => $this->overtake('product:1'));
		$this->assertThrows(static fn () => $stock->restock('b', 1, 5), LostException::class);
		$this->assertStock([105, 100, 100]);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheCheckoutSellsAllOrNothingAndOnlyOnce(string $kind): void
	{
		$stock = $this->openShop($kind);
		$cart = [2 => 2, 10 => 3, 1 => 1];
		$this->assertThrows(static fn () => $stock->checkout(1, [1 => -1]), InvalidArgumentException::class);
		foreach ([1.5, '1.5', true, '01', "1\n", '1 or so', [1], null, 0] as $odd) {
			$this->assertThrows(static fn () => $stock->checkout(1, [1 => $odd]), InvalidArgumentException::class);
		}
		foreach ([[], array_fill(1, 101, 1), [1 => 1, '01' => 1], [1 => true, 2 => -5]] as $odd) {
			$this->assertThrows(static fn () => $stock->checkout(1, $odd), InvalidArgumentException::class);
		}
		$this->assertThrows(static fn () => $stock->checkout(1, [1 => 1, 2 => 101]), DomainException::class);
		$this->assertThrows(static fn () => $stock->checkout(1, $cart + [4 => 1]), ModelNotFoundException::class);
		$this->assertSame([], $this->column("SELECT fence FROM redislock_fences WHERE resource = 'product:4'"));
		foreach (array_keys($cart) as $id) {
			Sale::created(fn () => $this->overtake("product:$id"));
			$this->assertThrows(static fn () => $stock->checkout(1, $cart), LostException::class);
			Sale::flushEventListeners();
		}
		$this->assertStock([100, 100, 100]);

		$stock->checkout(1, array_map(strval(...), $cart)); // as a form sends it
		$stock->checkout(1, $cart);
		$this->assertStock([99, 98, 97]);
		$fence = fn (int $id) => $this->column("SELECT fence FROM redislock_fences WHERE resource = 'product:$id'")[0];
		$this->assertSame([1, 2, 10], collect($cart)->keys()->sortBy($fence)->values()->all(), 'the locking order');
	}

	public function testTheCheckoutHoldsNoLockWhileItWaitsForABusyProduct(): void
	{
		$stock = $this->openShop('sqlite');
		$client = $this->store()->client();
		$busy = $client->lock('product:2', 600);
		$busy->acquire();
		$wasHeld = null;
		// Each attempt asks for the cache, and the last one is the wait.
		$this->app->beforeResolving('cache', static function () use ($client, &$wasHeld): void {
			$wasHeld = $client->inspect('product:1')['held'];
		});
		$this->assertThrows(static fn () => $stock->checkout(1, [1 => 1, 2 => 1]), NotAcquiredException::class);
		$this->assertFalse($wasHeld);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheDatabaseAloneRefusesARival(string $kind): void
	{
		$this->useDatabase($kind);
		array_map($this->database->pdo->exec(...), [
			'CREATE TABLE subscribers (email VARCHAR(99) UNIQUE)',
			'CREATE TABLE wallets AS SELECT 1 AS id, 199 AS cents',
			"CREATE TABLE articles AS SELECT 1 AS id, 'old' AS body, 1 AS version",
		]);
		array_map(DatabaseOnly::subscribe(...), ['a@example.com', 'a@example.com']);
		$this->assertSame(['a@example.com'], $this->column('SELECT email FROM subscribers'));
		$this->assertSame([true, false], [DatabaseOnly::edit(1, 'a', 1), DatabaseOnly::edit(1, 'b', 1)]);
		$unlocked = 'SELECT id FROM wallets FOR UPDATE SKIP LOCKED';
		Wallet::retrieved(fn () => $this->assertSame([], $this->column($unlocked)));
		DatabaseOnly::addInterest(1);
		$this->assertSame([true, true, false], array_map(DatabaseOnly::pay(...), [1, 1, 1]));
	}

	private function openShop(string $kind): Stock
	{
		$this->useDatabase($kind);
		// The mail must join the transaction even if the application's queue settings say otherwise.
		config([
			'queue.default' => 'sync',
			'queue.connections.database.after_commit' => true,
			'queue.connections.database.queue' => $this->id,
			'mail.default' => 'array',
			'session.driver' => 'array',
		]);
		array_map($this->database->pdo->exec(...), [
			'CREATE TABLE products (id INT PRIMARY KEY, name TEXT, stock INT)',
			"INSERT INTO products VALUES (1, 'Tea', 100), (2, 'Cup', 100), (10, 'Pot', 100)",
			'CREATE TABLE sales (id SERIAL, cart_id INT, product_id INT, quantity INT)',
			'CREATE TABLE rooms AS SELECT 7 AS id',
			'CREATE TABLE bookings (id SERIAL, room_id INT, user_id INT, arrival DATE, departure DATE)',
		]);
		Route::middleware('api')->group(__DIR__ . '/../Recipes/Shop/routes.php');
		Gate::define('update', static fn (): bool => true);
		$this->actingAs(new GenericUser(['id' => 1, 'email' => 'guest@example.com']));
		return new Stock();
	}

	/** Records a newer holder's fencing token, without the current holder learning of it. */
	private function overtake(string $name): void
	{
		$this->database->pdo->exec("UPDATE redislock_fences SET fence = fence + 1 WHERE resource = '$name'");
	}

	/** @param list<int> $expected */
	private function assertStock(array $expected): void
	{
		$this->assertSame($expected, $this->column('SELECT stock FROM products ORDER BY id'));
	}
}
