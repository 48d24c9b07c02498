<?php

declare(strict_types=1);

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use RedisLock\Laravel\Fenced;

/** The job of docs/recipes/payments.md. */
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
		if ($invoice->status === 'due') {
			$payment = $payments->create($invoice->cents, $invoice->card);
			$invoice->forceFill(['status' => 'confirming', 'payment_id' => $payment])->save();
		}
		if ($invoice->status === 'confirming') {
			$isPaid = $payments->confirm($invoice->payment_id) || !$payments->cancel($invoice->payment_id);
			$invoice->forceFill(['status' => $isPaid ? 'paid' : 'declined'])->save();
		}
		match ($invoice->status) {
			'paid' => SendReceipt::dispatch($invoice->id), // on every attempt
			'declined', 'cancelled' => null,
			default => throw new \LogicException("Other code may have charged this $invoice->status invoice"),
		};
	}
}
