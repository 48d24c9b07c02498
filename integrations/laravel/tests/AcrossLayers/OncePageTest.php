<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use DomainException;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Recipes\BookInvoice;
use RedisLock\Laravel\Tests\Recipes\OncePage;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;

/** The code of docs/once.md. */
final class OncePageTest extends DatabaseTestCase
{
	public function testADuplicateRepeatsNoWriteButDispatchesItsFollowUp(): void
	{
		$this->useDatabase('sqlite');
		$this->database->pdo->exec('CREATE TABLE wallets AS SELECT 1 AS id, 1000 AS cents');
		$this->database->pdo->exec('CREATE TABLE invoices (number INT)');
		$withdraw = static fn (int $id) => Fenced::writes('wallet:1')->run((new OncePage($id))->withdraw(...));
		$receive = static fn (int $walletId) => (new OncePage())
			->receive((object) ['id' => 'evt-1', 'walletId' => $walletId, 'cents' => 250]);

		$withdraw(1);
		$withdraw(1);
		$this->assertThrows(static fn () => $withdraw(2), DomainException::class);
		$this->assertThrows(static fn () => $receive(2), ModelNotFoundException::class);
		$receive(1);
		$receive(1);
		$withdraw(2);
		$this->assertSame([50], $this->column('SELECT cents FROM wallets'));

		Queue::fake();
		Fenced::writes('invoices')->run(static fn () => (new OncePage())->invoice(7));
		Fenced::writes('invoices')->run(static fn () => (new OncePage())->invoice(7));
		$this->assertSame([7], $this->column('SELECT number FROM invoices'));
		Queue::assertPushed(BookInvoice::class, 2);
	}
}
