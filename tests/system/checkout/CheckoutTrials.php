<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

/** User 1 buys two units of product 1, and the last unit of product 2, which a rival wants too. */
final class CheckoutTrials extends Trials
{
	public const PRICES = [1 => 500, 2 => 900, 3 => 100];
	private const CART = [1 => 2, 2 => 1];
	private const FAULTS = [
		'kill: rival, repeat',
		'kill: sweep, rival',
		'late: sweep, rival',
		'pause: repeat, rival',
		'pause: sweep, rival',
	];

	private string $key;

	private string $card;

	/** @var array<int, int> the units that this checkout may sell */
	private array $units;

	/** @var list<array{list<mixed>, string}> */
	private array $answers;

	public function aGoodCard(): void
	{
		$this->atEachStep('good', self::FAULTS);
	}

	public function aPauseBeyondTheTtl(): void
	{
		$this->atEachStep('good', ['expire: rival, repeat, sweep']);
	}

	public function aDeclinedCard(): void
	{
		$this->atEachStep('declined', self::FAULTS, from: 'provider confirm');
	}

	public function aSoldOutCart(): void
	{
		$this->atEachStep('sold out', ['kill: repeat', 'pause: repeat'], from: 'UPDATE products');
	}

	public function anUnknownOutcome(): void
	{
		foreach (['reply-lost', 'late', 'slow'] as $card) {
			$this->atEachStep($card, self::FAULTS, from: 'provider confirm');
		}
	}

	public function anInterruptedSweep(): void
	{
		$this->atEachStep('sweep late', ['kill: rival, repeat', 'pause: sweep, rival', 'late: repeat, rival']);
		$this->atEachStep('sweep reply-lost', ['kill: rival, repeat', 'pause: sweep, rival']);
	}

	public function codeThatWritesTheStockBack(): void
	{
		$this->atEachStep('stocktaking', ['pause: repeat']);
	}

	public function aRepeatThatOvertakes(): void
	{
		foreach (['good' => 'Redis', 'single-use' => 'provider create'] as $card => $step) {
			$call = $this->begin($card);
			$answers = $this->shop->interrupt($call, $step, 'pause', [$call]);
			$this->expect(['paid', 'paid'], $answers, "both answers with the card '$card'");
			$this->audit();
		}
	}

	public function anotherCartWithTheSameKey(): void
	{
		$this->atEachStep('good', ['pause: other cart']);
		$this->call($this->begin('good'));
		$this->expect('key reused', $this->call($this->callsOf('other cart')[0]), 'another cart');
		$this->expect('key reused', $this->call(['buy', 1, $this->key, [1 => 0], 'good']), 'an invalid cart');
		$this->expect('paid', $this->call(['buy', 2, $this->key, [3 => 1], 'good']), 'another user');
		$this->audit();
	}

	public function aRefusalThatOverlapsTheFirstRequest(): void
	{
		$this->atEachStep('single-use', ['pause: repeat', 'late: repeat']);
		$this->atEachStep('good', ['pause: no token'], from: 'provider create');

		$call = $this->begin('single-use');
		$answers = $this->shop->interrupt($call, 'Redis', 'pause', [$call]);
		$this->expect(['rejected', 'rejected'], $answers, 'both answers if the refusal is saved first');
		$this->audit();
	}

	public function aRefusalAfterATimeoutInCreate(): void
	{
		$call = $this->begin('burnt');
		$this->expectFailure($this->call($call), 'timed out', 'the first request fails');
		$this->expect('rejected', $this->call($call), 'the repeat');
		$this->expect('rejected', $this->call(['buy', 1, $this->key, self::CART, 'good']), 'a repeat with a good card');
		$this->audit();
	}

	public function aRepeatWithANewToken(): void
	{
		$this->expectFailure($this->call($this->begin('reply-lost')), 'timed out', 'the first request fails');
		foreach (['good', 'junk', ''] as $card) {
			$this->expect('paid', $this->call(['buy', 1, $this->key, self::CART, $card]), "the token '$card'");
		}
		$this->expect(1, count($this->shop->network->provider->payments), 'the payments');
		$this->audit();
	}

	public function aChangedPrice(): void
	{
		$call = $this->begin('good');
		$this->shop->execute('UPDATE products SET cents = 5000 WHERE id = 1');
		$this->expect('price changed', $this->call($call), 'the answer');
		$this->audit();

		$this->call($call = $this->begin('reply-lost'));
		$this->shop->execute('UPDATE products SET cents = 5000 WHERE id = 1');
		$this->expect('paid', $this->call($call), 'a repeat of an order at the old price');
		$this->audit();
	}

	public function aCancellationThatIsOnlyAcknowledged(): void
	{
		$call = $this->begin('good');
		$this->shop->network->provider->onlyAcknowledges = true;
		$answers = $this->shop->interrupt($call, 'provider confirm', 'pause', [['sweep']]);
		$this->expectFailure($answers[0], 'Refund order', 'the request fails');
		$this->expect('refund due', $this->call($call), 'the repeat');
	}

	public function anOuterTransaction(): void
	{
		$call = $this->begin('good');
		$this->expectFailure($this->call(['inTransaction', ...$call]), 'cannot undo', 'the request fails');
		$this->expect([], $this->shop->network->provider->payments, 'the payments');
		if ($this->shop->package !== 'pdo') {
			$this->expectFailure($this->call(['inTest', 'inTransaction', ...$call]), 'cannot undo', 'a test fails');
			$this->expect('paid', $this->call(['inTest', ...$call]), "the answer in a test's transaction");
			$this->expect([], $this->shop->rows('SELECT * FROM orders'), 'the orders after that test');
		}
	}

	public function aStandbyThatLacksTheOrder(): void
	{
		if ($this->shop->driver === 'pgsql') {
			$this->repeatWithoutStandby($this->begin('good'));
		}
	}

	public function aFailoverThatLosesTheOrder(): void
	{
		$victim = $this->shop->runTo('SET attempts', $this->begin('good'));
		$this->resetTables();
		$this->expectFailure($this->shop->resume($victim), 'has lost the order', 'the request fails');
		$this->audit();
	}

	public function aWithdrawnProduct(): void
	{
		foreach (['good' => 'paid', 'reply-lost' => 'paid', 'declined' => 'unpaid'] as $card => $status) {
			$call = $this->begin($card);
			$this->call($call);
			$this->shop->execute('DELETE FROM products WHERE id = 2');
			$this->expect($status, $this->call($call), "the repeat with the card '$card'");
			$this->expect('invalid', $this->shop->call(...$this->callsOf('rival'))[0], 'a new cart');
			$this->audit();
		}
	}

	public function aRepeatAfterTheCleanUp(): void
	{
		foreach (['good' => 'paid', 'reply-lost' => 'paid', 'declined' => 'unpaid'] as $card => $status) {
			$call = $this->begin($card);
			$this->call($call);
			$this->expect(true, $this->call($this->callsOf('clean-up')[0]) > 0, 'the clean-up deletes IDs');
			$this->expect($status, $this->call($call), "the repeat with the card '$card'");
			$this->audit();
		}
		$this->expect(true, $this->tryAt('declined', 'provider cancel', 'pause: sweep, clean-up'), 'a cancellation');
	}

	public function aCartOfUnknownProducts(): void
	{
		$this->begin('good');
		$rows = 'SELECT COUNT(*) FROM redislock_fences';
		$before = $this->shop->value($rows);
		foreach ([array_fill(1000, 100, 1), [1 => 1, PHP_INT_MAX => 1]] as $user => $cart) {
			$this->expect(['invalid'], $this->shop->call(['buy', $user, $this->key, $cart, 'good']), 'the answer');
		}
		$this->expect($before, $this->shop->value($rows), 'the rows of the fence table');
		$this->expect([], $this->shop->network->provider->payments, 'the payments');
	}

	public function aCartThatCouldHoldUpOthers(): void
	{
		$other = fn (): array => ['buy', 2, $this->key, [1 => 1], 'good'];
		foreach (['provider create', 'provider confirm', 'provider cancel'] as $step) {
			$victim = $this->shop->runTo($step, $this->begin('declined'));
			$this->expect('paid', $this->call($other()), "another buyer during the step '$step'");
			$this->expect('unpaid', $this->shop->resume($victim), 'the first buyer');
			$this->audit();
		}

		$this->shop->execute('UPDATE products SET stock = 100 WHERE id = 3');
		$this->units[3] = 100;
		$this->expect(['invalid'], $this->shop->call(['buy', 3, 'all', [3 => 100], 'slow']), 'the whole stock');
		$this->audit();
	}

	public function aCartThatWaitsForABusyProduct(): void
	{
		// On a busy machine, the cart's two seconds can end before the other buyer has finished.
		for ($tries = 5, $wasFirst = false; $tries > 0 && !$wasFirst; $tries--) {
			$call = $this->begin('good');
			$busy = $this->shop->holdLock('product:2');
			$victim = $this->shop->runTo('Redis wait', $call);
			$this->expect(true, $this->shop->network->isHolding(), 'the cart waits');
			$this->shop->network->deliver();
			$answer = $this->call(['buy', 2, $this->key, [1 => 1], 'good']);
			$wasFirst = $answer === 'paid' && !in_array('provider answer', $this->shop->network->steps, true);
			$this->expectFailure($this->shop->resume($victim), '!RedisLock', 'the cart gives up');
			$busy->release();
			$this->audit();
		}
		$this->expect(true, $wasFirst, 'another buyer gets product 1 while the cart waits for product 2');
	}

	public function anOrderOfTheOldRecipes(): void
	{
		// The old payment job takes its unit without the product's lock.
		$this->atEachStep('good', ['pause: old job']);

		$call = $this->begin('good');
		$this->call(['sellAsBefore', 1, $this->key, 1]);
		$this->units[1]--;
		$this->expectFailure($this->call($call), 'The key has been used', 'a cart that was sold is not sold again');
		$this->audit();
	}

	protected function begin(string $story): array
	{
		$this->key = bin2hex(random_bytes(8));
		$this->card = ['sold out' => 'good', 'stocktaking' => 'good'][$story] ?? str_replace('sweep ', '', $story);
		$this->units = [1 => 10, 2 => $story === 'sold out' ? 0 : 1, 3 => 10];
		$this->answers = [];
		$this->shop->network->provider = new Provider();
		$this->resetTables();
		$buy = $this->callsOf('repeat')[0];
		if (str_starts_with($story, 'sweep')) {
			$this->call($buy);
			return ['sweep'];
		}
		return $story === 'stocktaking' ? ['takeStock', 2] : $buy;
	}

	protected function callsOf(string $action): array
	{
		return [match ($action) {
			'repeat' => ['buy', 1, $this->key, self::CART, $this->card],
			'rival' => ['buy', 2, $this->key, [2 => 1], 'good'],
			'no token' => ['buy', 1, $this->key, self::CART, ''],
			'other cart' => ['buy', 1, $this->key, [3 => 1], 'good'],
			'sweep' => ['sweep'],
			'old job' => ['execute', 'UPDATE products SET stock = stock - 1 WHERE id = 2 AND stock > 0'],
			'clean-up' => ['execute', "DELETE FROM redislock_fences WHERE resource LIKE '%:once:%'"],
		}];
	}

	protected function record(array $call, mixed $answer): void
	{
		if ($call[0] === 'buy' && $answer[0] !== '!') {
			$this->answers[] = [$call, $answer];
		} elseif ($call === $this->callsOf('old job')[0] && $answer === 1) {
			$this->units[2]--;
		}
	}

	protected function audit(): void
	{
		// Only the sweep may end an order, because its client may never return.
		$provider = $this->shop->network->provider;
		$this->call(['sweep']);
		$provider->finishSlowPayments();
		$this->call(['sweep']);
		$provider->receiveDelayedCalls();
		$this->checkBooks();

		$repeat = $this->callsOf('repeat')[0];
		if ($this->shop->value('SELECT COUNT(*) FROM orders WHERE customer = 1') > 0) {
			$this->expect(false, $this->call($repeat)[0] === '!', 'a late repeat fails');
			$this->checkBooks();
		}
	}

	private function checkBooks(): void
	{
		$orders = array_column($this->shop->rows('SELECT * FROM orders'), null, 'id');
		$left = $this->units;
		$charges = [];
		foreach ($orders as $order) {
			$this->expect(false, $order['status'] === 'reserved', 'an order stays reserved');
			if ($order['status'] === 'paid') {
				$payment = $this->shop->network->provider->payments[$order['payment']];
				$this->expect($order['id'], $payment['reference'], "the payment's reference");
				foreach (json_decode($order['request'], true)['cart'] as $product => $quantity) {
					$left[$product] -= $quantity;
					$charges[$order['payment']] ??= 0;
					$charges[$order['payment']] += $quantity * self::PRICES[$product];
				}
			}
		}
		$this->expect(true, min($left) >= 0, 'no unit is sold twice');
		$stock = array_column($this->shop->rows('SELECT * FROM products ORDER BY id'), 'stock', 'id');
		$this->expect(array_intersect_key($left, $stock), $stock, 'the stock');
		ksort($charges, SORT_NATURAL);
		$this->expect($charges, $this->shop->network->provider->charges(), 'the charges');

		foreach ($this->answers as [[, $user, $key, $cart], $answer]) {
			$order = $orders[hash('sha256', "$user:$key")] ?? null;
			$isSame = $order === null || json_decode($order['request'], true)['cart'] === $cart;
			$this->expect($isSame ? $order['status'] ?? null : 'key reused', $answer, "an answer to user $user");
		}
	}

	private function resetTables(): void
	{
		$row = fn (int $id): string => sprintf('(%d, %d, %d)', $id, self::PRICES[$id], $this->units[$id]);
		$this->shop->execute('DELETE FROM orders');
		$this->shop->execute('DELETE FROM products');
		$this->shop->execute('INSERT INTO products VALUES ' . implode(', ', array_map($row, [1, 2, 3])));
	}
}
