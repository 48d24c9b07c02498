<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use Checkout;
use Closure;

/** What a Worker can be told to do. The folders pdo, laravel and symfony each have a subclass. */
abstract class Application
{
	protected Checkout $checkout;

	/** @param array{folder: string, database: array<string, mixed>, redis: string, ttl: float} $settings */
	abstract public function __construct(array $settings);

	/** Runs the work under the lock, with fenced writes. If there is an ID, it does so in once(). */
	abstract protected function locked(string $name, Closure $work, ?array $id = null): void;

	abstract protected function value(string $sql): mixed;

	abstract public function execute(string $sql): int;

	/** Runs the work in a transaction of the application, and rolls that back. */
	abstract protected function rollBackAfter(Closure $work): mixed;

	public function buy(int $user, string $key, array $cart, string $card): string
	{
		$cents = 0;
		foreach ($cart as $product => $quantity) {
			$cents += $quantity * (CheckoutTrials::PRICES[$product] ?? 1);
		}
		return $this->checkout->buy($user, $key, $cart, $cents, $card);
	}

	public function inTransaction(string $method, mixed ...$arguments): mixed
	{
		return $this->rollBackAfter(fn () => $this->$method(...$arguments));
	}

	public function sweep(): void
	{
		$this->checkout->sweep(0);
	}

	/** Reads a stock, and writes it back. */
	public function takeStock(int $product): void
	{
		$this->locked("product:$product", function () use ($product): void {
			$stock = $this->value("SELECT stock FROM products WHERE id = $product");
			$this->execute("UPDATE products SET stock = $stock WHERE id = $product");
		});
	}

	/** The checkout of the manual of 3.0, in a shop that stores no carts. */
	public function sellAsBefore(int $user, string $key, int $product): void
	{
		$sell = fn () => $this->execute("UPDATE products SET stock = stock - 1 WHERE id = $product");
		$this->locked("product:$product", $sell, ['checkout', "$user:$key"]);
	}

	public function cancelInvoice(int $id): bool
	{
		$this->locked("invoice:$id", function () use ($id, &$isOpen): void {
			$isOpen = in_array($this->value("SELECT status FROM invoices WHERE id = $id"), ['due', 'declined'], true);
			if ($isOpen) {
				$this->execute("UPDATE invoices SET status = 'cancelled' WHERE id = $id");
			}
		});
		return $isOpen;
	}

	/** @return list<string> */
	public function classes(): array
	{
		return [...get_declared_classes(), ...get_declared_interfaces()];
	}
}
