<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

/** The victim is a worker on a database queue, whose job charges an invoice. Its rival cancels that invoice. */
final class InvoiceTrials extends Trials
{
	private const FAULTS = ['kill: cancel, duplicate', 'late: duplicate, cancel', 'pause: duplicate', 'pause: cancel'];

	private int $id = 0;

	private bool $isCancelled;

	/** The payment's ID that the customer sees with the first decline. */
	private string $declined;

	public function aGoodCard(): void
	{
		$this->atEachStep('good', ['kill: nothing', ...self::FAULTS]);
	}

	public function aPauseBeyondTheTtl(): void
	{
		$this->atEachStep('good', ['expire: duplicate, cancel'], from: 'Redis');
	}

	public function aDeclinedCard(): void
	{
		$faults = [...self::FAULTS, 'pause: duplicate, pay again, pay again'];
		$this->atEachStep('declined', $faults, from: 'provider confirm');
	}

	public function aDeclineThatADelayedCallFollows(): void
	{
		$this->begin('declined');
		$this->shop->interrupt(['chargeNow', $this->id], 'provider confirm', 'late', [['work']]);
		$this->expect('declined', $this->status(), 'the invoice');
		$this->audit();
	}

	public function anUnknownOutcome(): void
	{
		foreach (['reply-lost', 'late', 'slow'] as $card) {
			$this->atEachStep($card, ['kill: cancel', 'pause: duplicate, cancel'], from: 'provider confirm');
		}
	}

	public function attemptsThatRunOut(): void
	{
		$this->call($this->begin('slow'));
		$this->drainQueue();
		$this->expect('confirming', $this->status(), 'the invoice after the last attempt');
		$this->expect(false, $this->call(['cancelInvoice', $this->id]), 'its cancellation');
		$this->audit();
		$this->expect('paid', $this->status(), 'the invoice after the sweep');
	}

	public function aSecondCard(): void
	{
		$this->call($this->begin('declined'));
		array_map($this->call(...), $this->callsOf('pay again'));
		$this->audit();
		$this->expect('paid', $this->status(), 'the invoice');
	}

	public function aRejectedToken(): void
	{
		$this->atEachStep('single-use', ['pause: duplicate'], from: 'provider create');

		$this->call($this->begin('junk'));
		$this->expect('declined', $this->status(), 'the invoice');
		array_map($this->call(...), $this->callsOf('pay again'));
		$this->audit();
		$this->expect('paid', $this->status(), 'the invoice with another card');
	}

	public function aConfirmationThatKeepsFailing(): void
	{
		foreach (['open' => 'declined', 'paid' => 'paid'] as $state => $status) {
			$this->call($this->begin('stuck'));
			$this->drainQueue();
			$this->expect('confirming', $this->status(), 'the invoice within the hour');
			$this->shop->network->provider->payments['payment-0']['state'] = $state;
			$this->shop->execute("UPDATE invoices SET cancel_after = cancel_after - 3601 WHERE id = $this->id");
			$this->audit();
			$this->expect($status, $this->status(), 'the invoice after the hour');
		}
	}

	public function anOuterTransaction(): void
	{
		$this->begin('good');
		$call = ['chargeNow', $this->id];
		$this->expectFailure($this->call(['inTransaction', ...$call]), 'cannot undo', 'the job fails');
		$this->expect([], $this->shop->network->provider->payments, 'the payments');
		$this->audit();

		$this->begin('good');
		$this->expect(null, $this->call(['inTest', 'chargeNow', $this->id]), "the job in a test's transaction");
		$this->expect(['payment-0' => 500], $this->shop->network->provider->charges(), 'the charges of that test');
		$this->expect('due', $this->status(), 'the invoice after that test');

		if ($this->shop->package === 'laravel') {
			$this->begin('good');
			$this->call(['chargeAfterCommit', $this->id]);
			$this->expect('paid', $this->status(), 'the invoice of a job with afterCommit()');
		}
	}

	public function aStandbyThatLacksThePayment(): void
	{
		if ($this->shop->driver === 'pgsql') {
			$this->begin('good');
			// Leave the queue out, because its own write would wait for the standby.
			$this->repeatWithoutStandby(['chargeNow', $this->id]);
		}
	}

	public function anOrderOfTheOldRecipe(): void
	{
		foreach (['new', 'charging'] as $status) {
			$this->begin('good');
			$this->shop->execute("UPDATE invoices SET status = '$status' WHERE id = $this->id");
			$this->expectFailure($this->call(['chargeNow', $this->id]), 'Other code may have charged', 'the job fails');
			$this->expect([], $this->shop->network->provider->payments, 'the payments');
			$this->expect($status, $this->status(), 'the invoice');
		}
	}

	protected function begin(string $story): array
	{
		$this->id = 1 + (int) $this->shop->value('SELECT MAX(id) FROM invoices');
		$this->isCancelled = false;
		$this->declined = $story === 'junk' ? '' : 'payment-0';
		$this->shop->network->provider = new Provider();
		$this->shop->execute(App::EMPTY_QUEUE);
		$this->shop->execute("INSERT INTO invoices (id, cents, card, status) VALUES ($this->id, 500, '$story', 'due')");
		$this->expect([null], $this->shop->call(['dispatch', $this->id]), 'the dispatch');
		return ['work'];
	}

	protected function callsOf(string $action): array
	{
		$job = [['dispatch', $this->id], ['work']];
		$payAgain = sprintf(strtr(Recipe::sql('UPDATE')[0], ['?' => '%s']), "'good'", $this->id, "'$this->declined'");
		return match ($action) {
			'nothing' => [],
			'duplicate' => $job,
			'cancel' => [['cancelInvoice', $this->id]],
			'pay again' => [['execute', $payAgain], ...$job],
		};
	}

	protected function record(array $call, mixed $answer): void
	{
		if ($call[0] === 'cancelInvoice' && $answer === true) {
			$this->isCancelled = true;
		}
	}

	protected function audit(): void
	{
		$provider = $this->shop->network->provider;
		$this->drainQueue();
		$provider->finishSlowPayments();
		if (in_array($this->status(), ['due', 'confirming'], true)) {
			// This is the page's sweep.
			array_map($this->call(...), $this->callsOf('duplicate'));
		}
		$provider->receiveDelayedCalls();
		$this->checkBooks();

		$this->call(['chargeNow', $this->id]);
		$this->checkBooks();
	}

	private function checkBooks(): void
	{
		$provider = $this->shop->network->provider;
		['status' => $status, 'payment_id' => $payment] =
			$this->shop->rows("SELECT * FROM invoices WHERE id = $this->id")[0];
		$this->expect(true, in_array($status, ['paid', 'declined', 'cancelled'], true), "a $status invoice has ended");
		$this->expect($status === 'paid' ? [$payment => 500] : [], $provider->charges(), 'the charges');
		foreach ($provider->payments as ['reference' => $reference]) {
			$this->expect("invoice:$this->id", $reference, "a payment's reference");
		}
		$this->expect($status === 'paid', $provider->receipts > 0, 'there is a receipt');
		if ($this->isCancelled) {
			$this->expect('cancelled', $status, 'the invoice after a cancellation');
		}
	}

	private function drainQueue(): void
	{
		for ($attempts = 0; $this->shop->value(App::QUEUED) > 0; $attempts++) {
			$this->expect(true, $attempts < 20, 'the queue runs empty');
			$this->shop->execute(App::REDELIVER);
			$this->expect(null, $this->call(['work']), 'the worker');
		}
	}

	private function status(): string
	{
		return $this->shop->value("SELECT status FROM invoices WHERE id = $this->id");
	}
}
