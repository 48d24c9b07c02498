<?php

// The job of docs/recipes/payments.md.

declare(strict_types=1);

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use RedisLock\Laravel\Fenced;

final class ChargeInvoice implements ShouldQueue
{
	use Queueable;

	public $tries = 5;
	public $backoff = [10, 60, 600];

	public function __construct(public int $invoiceId)
	{
	}

	public function middleware(): array
	{
		return [Fenced::writes("invoice:$this->invoiceId")];
	}

	public function handle(Payments $payments): void
	{
		$invoice = Invoice::findOrFail($this->invoiceId);
		$transactions = app('db.transactions')->callbackApplicableTransactions(); // without that of RefreshDatabase
		if ($invoice->getConnection()->transactionLevel() > 0 && $transactions->isNotEmpty()) {
			throw new \LogicException('Dispatch this job after the commit, because a rollback cannot undo its charge');
		}
		if ($invoice->status === 'due') {
			try {
				$payment = $payments->create($invoice->cents, $invoice->card, "invoice:$invoice->id");
				$changes = ['status' => 'confirming', 'payment_id' => $payment, 'cancel_after' => time() + 3600];
			} catch (\DomainException) {
				$changes = ['status' => 'declined'];
			}
			$invoice->forceFill($changes)->save();
		}
		if ($invoice->status === 'confirming') {
			try {
				$isPaid = $payments->confirm($invoice->payment_id);
			} catch (\Exception $e) {
				$isPaid = time() > $invoice->cancel_after ? false : throw $e;
			}
			$isPaid = $isPaid || !$payments->cancel($invoice->payment_id);
			$invoice->forceFill(['status' => $isPaid ? 'paid' : 'declined'])->save();
		}
		match ($invoice->status) {
			'paid' => SendReceipt::dispatch($invoice->id), // on every attempt
			'declined', 'cancelled' => null,
			default => throw new \LogicException("Other code may have charged this $invoice->status invoice"),
		};
	}
}
