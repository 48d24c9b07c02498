<?php

declare(strict_types=1);

use Doctrine\DBAL\Connection;
use RedisLock\Symfony\Messenger\Locked;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\MessageBusInterface;

// The message and the handler of docs/recipes/payments.md.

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
		$id = $message->invoice;
		$invoice = $this->db->fetchAssociative('SELECT * FROM invoices WHERE id = ?', [$id])
			?: throw new \RuntimeException('Unknown invoice');
		['status' => $status, 'payment_id' => $payment] = $invoice;
		if ($status === 'due') {
			$payment = $this->payments->create($invoice['cents'], $invoice['card']);
			$status = 'confirming';
			$this->db->update('invoices', ['status' => $status, 'payment_id' => $payment], ['id' => $id]);
		}
		if ($status === 'confirming') {
			$isPaid = $this->payments->confirm($payment) || !$this->payments->cancel($payment);
			$status = $isPaid ? 'paid' : 'declined';
			$this->db->update('invoices', ['status' => $status], ['id' => $id]);
		}
		match ($status) {
			'paid' => $this->bus->dispatch(new SendReceipt($id)), // on every attempt
			'declined', 'cancelled' => null,
			default => throw new \LogicException("Other code may have charged this $status invoice"),
		};
	}
}
