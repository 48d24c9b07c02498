<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

/**
 * A payment provider that knows no idempotency keys. The card's name decides what the first confirmation does:
 *
 *   good        it is paid                           declined    it is declined, but a second try would be paid
 *   reply-lost  it is paid, and the call times out   late        the call times out, and arrives after everything else
 *   slow        it stays in progress for a while     stuck       every call times out, and nothing is paid
 *
 * create() rejects the card "junk". It accepts "single-use" and "burnt" once, and then loses its reply for "burnt".
 */
final class Provider
{
	/** @var array<string, array{cents: int, card: string, reference: string, state: string, tries: int}> */
	public array $payments = [];

	public int $receipts = 0;

	/** Whether cancel() answers true without cancelling. */
	public bool $onlyAcknowledges = false;

	/** @var list<string> */
	private array $delayed = [];

	/** @return mixed null if the caller gets no reply */
	public function answer(string $method, mixed ...$arguments): mixed
	{
		return match ($method) {
			'create' => $this->create(...$arguments),
			'confirm' => $this->confirm(...$arguments),
			'cancel' => $this->cancel(...$arguments),
			'isPaid' => $this->payments[$arguments[0]]['state'] === 'paid',
			'receipt' => ++$this->receipts,
			'answer' => true,
		};
	}

	public function finishSlowPayments(): void
	{
		foreach ($this->payments as $id => $payment) {
			if ($payment['state'] === 'in progress') {
				$this->payments[$id]['state'] = 'paid';
			}
		}
	}

	public function receiveDelayedCalls(): void
	{
		array_map($this->confirm(...), array_splice($this->delayed, 0));
	}

	/** @return array<string, int> the cents that were taken, by payment */
	public function charges(): array
	{
		$paid = array_filter($this->payments, static fn (array $payment): bool => $payment['state'] === 'paid');
		return array_map(static fn (array $payment): int => $payment['cents'], $paid);
	}

	private function create(int $cents, string $card, string $reference): string|false|null
	{
		$isUsed = in_array($card, array_column($this->payments, 'card'), true);
		if ($card === 'junk' || ($isUsed && in_array($card, ['single-use', 'burnt'], true))) {
			return false;
		}
		$id = 'payment-' . count($this->payments);
		$this->payments[$id] = compact('cents', 'card', 'reference') + ['state' => 'open', 'tries' => 0];
		return $card === 'burnt' ? null : $id;
	}

	private function confirm(string $id): ?bool
	{
		$payment = &$this->payments[$id];
		if ($payment['card'] === 'stuck') {
			return null;
		}
		$card = $payment['tries']++ === 0 ? $payment['card'] : 'good';
		if ($payment['state'] === 'open') {
			$payment['state'] = ['declined' => 'open', 'late' => 'open', 'slow' => 'in progress'][$card] ?? 'paid';
		}
		if ($card === 'late') {
			$this->delayed[] = $id;
		}
		$isUnknown = $card === 'late' || $card === 'reply-lost' || $payment['state'] === 'in progress';
		return $isUnknown ? null : $payment['state'] === 'paid';
	}

	private function cancel(string $id): ?bool
	{
		if ($this->onlyAcknowledges) {
			return true;
		}
		$payment = &$this->payments[$id];
		if ($payment['state'] === 'open') {
			$payment['state'] = 'cancelled';
		}
		return $payment['state'] === 'in progress' ? null : $payment['state'] === 'cancelled';
	}
}
