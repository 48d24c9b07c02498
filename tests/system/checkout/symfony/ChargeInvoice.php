<?php

// The message and the handler of docs/recipes/payments.md.

declare(strict_types=1);

use Doctrine\DBAL\Connection;
use RedisLock\Symfony\Messenger\Locked;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\MessageBusInterface;

#[Locked('invoice:{invoice}')]
final class ChargeInvoice
{
	public function __construct(public int $invoice)
	{
	}
}

#[AsMessageHandler]
final class ChargeInvoiceHandler
{
	public function __construct(private Connection $db, private Payments $payments, private MessageBusInterface $bus)
	{
	}

	public function __invoke(ChargeInvoice $message): void
	{
		if ($this->db->isTransactionActive() || !$this->db->isAutoCommit()) {
			throw new \LogicException('Handle this outside any transaction, because a rollback cannot undo its charge');
		}
		$id = $message->invoice;
		$invoice = $this->db->fetchAssociative('SELECT * FROM invoices WHERE id = ?', [$id])
			?: throw new \RuntimeException('Unknown invoice');
		if ($invoice['status'] === 'due') {
			try {
				$payment = $this->payments->create($invoice['cents'], $invoice['card'], "invoice:$id");
				$changes = ['status' => 'confirming', 'payment_id' => $payment, 'cancel_after' => time() + 3600];
			} catch (\DomainException) {
				$changes = ['status' => 'declined'];
			}
			$this->db->update('invoices', $changes, ['id' => $id]);
			$invoice = $changes + $invoice;
		}
		['status' => $status, 'payment_id' => $payment] = $invoice;
		if ($status === 'confirming') {
			try {
				$isPaid = $this->payments->confirm($payment);
			} catch (\Exception $e) {
				$isPaid = time() > $invoice['cancel_after'] ? false : throw $e;
			}
			$status = $isPaid || !$this->payments->cancel($payment) ? 'paid' : 'declined';
			$this->db->update('invoices', ['status' => $status], ['id' => $id]);
		}
		match ($status) {
			'paid' => $this->bus->dispatch(new SendReceipt($id)), // on every attempt
			'declined', 'cancelled' => null,
			default => throw new \LogicException("Other code may have charged this $status invoice"),
		};
	}
}
