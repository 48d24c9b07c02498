<?php

// Edits of the recipe. Each has the recipe's texts as keys, and their replacements as values.

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

const LOCKS = '$fenced->run($names, fn () => $fenced->once($id, $work), wait: 0.25);';
const TRANSACTION = '$this->db->beginTransaction();
	try { $work(); $this->db->commit(); } catch (Throwable $e) { $this->db->rollBack(); throw $e; }';

/** @return array<string, string> the checkout of the section "When FOR UPDATE is enough" */
function without_redis(string $package): array
{
	return match ($package) {
		'pdo' => [LOCKS => TRANSACTION],
		'laravel' => [
			'Fenced::writes($names)->run(fn () => Fenced::once($id, $work))' =>
				'RedisLock\Laravel\Once::run($id, $work)',
		],
		'symfony' => [
			'private Fenced $fenced' => 'private RedisLock\Symfony\Once $once',
			'$this->fenced->run($names, fn (MessageLock $lock) => $lock->once($id, $work))' =>
				'$this->once->run($id, $work)',
		],
	};
}

/**
 * The checkout's safeguards are in code that all packages share, so they are only removed with redislock/pdo.
 *
 * @return array<string, array{class-string<Trials>, string, array<string, string>}> by safeguard: the scene that
 *         must notice that it is missing, and the edit that removes it
 */
function safeguards(string $package, string $driver): array
{
	$ofCheckout = $package === 'pdo';
	$safeguards = $ofCheckout ? safeguards_of_checkout() : safeguards_of_job($package);
	if ($driver !== 'pgsql') {
		unset($safeguards['the write before the charge']);
	}
	$class = $ofCheckout ? CheckoutTrials::class : InvoiceTrials::class;
	return array_map(static fn (array $safeguard): array => [$class, ...$safeguard], $safeguards);
}

function safeguards_of_checkout(): array
{
	$confirm = 'return $this->payments->confirm($order[\'payment\']);';
	$create = '$payment = $cents === 0 ? \'\' : $this->createPayment($cents, $card, $id);';
	$lookUp = "if (\$this->find(\$id) === null) {\n";
	$unfenced = '(new RedisLock\Client())->locks($names, 600.0)->synchronized(function () use ($work) {'
		. TRANSACTION . '}, 2.0);';
	return [
		"the products' locks" => ['codeThatWritesTheStockBack', [LOCKS => TRANSACTION]],
		'the fence' => ['codeThatWritesTheStockBack', [LOCKS => $unfenced]],
		'once()' => ['anOrderOfTheOldRecipes', ['$fenced->once($id, $work)' => '$work()']],
		'the transaction' => ['aGoodCard', [LOCKS => '$work();']],
		'the check of the stock' => ['aSoldOutCart', ['AND stock >= ?' => 'AND ? > 0']],
		'the return of a partial cart' => ['aSoldOutCart', ['$this->returnStock($taken);' => '']],
		'the charge after the commit' => ['aGoodCard', [$create => "$create \$this->payments->confirm(\$payment);"]],
		'the saved payment' => ['aRepeatThatOvertakes', [
			$create => "$create \$GLOBALS['own'] = \$payment;",
			"if (\$order['status'] === 'reserved') {" => 'if (true) {',
			$confirm => 'return $this->payments->confirm($GLOBALS[\'own\']);',
		]],
		'the cancellation' => ['anUnknownOutcome', [
			'!$this->payments->cancel(' => 'RemotePayments::call(\'isPaid\', ',
		]],
		"the cancellation's answer" => ['anUnknownOutcome', [
			'!$this->payments->cancel($order[\'payment\'])' => '$this->payments->cancel($order[\'payment\']) === null',
		]],
		'the sweep' => ['aGoodCard', ['$this->settle($order, isPaid: false);' => '']],
		'the comparison of the request' => ['anotherCartWithTheSameKey', ['!== $request' => '=== null']],
		'the user in the ID' => ['anotherCartWithTheSameKey', ['"$user:$key"' => '"1:$key"']],
		'the first look for the order' => ['aRepeatWithANewToken', [$lookUp => 'if (true) {']],
		'the second look for the order' => ['aRepeatThatOvertakes', [
			'$this->find($id) === null) { //' => 'true) { //',
		]],
		'the write before the charge' => ['aStandbyThatLacksTheOrder', ['$this->write($count,' => 'max(1, $count,']],
		"that write's row count" => ['aFailoverThatLosesTheOrder', ["['payment']) === 0" => "['payment']) < 0"]],
		"the order's status in the release" => ['aRepeatAfterTheCleanUp', ["'unpaid')) {" => "'unpaid') || 1) {"]],
		'the refusal of unknown products' => ['aCartOfUnknownProducts', [
			"['cents'] ?? null" => "['cents'] ?? 1",
		]],
		'the saved refusal' => ['aRefusalThatOverlapsTheFirstRequest', [
			"\$save('rejected');" => "throw new Exception('rejected');",
		]],
		'the request without its token' => ['aRepeatWithANewToken', ['=> $cart]' => '=> $cart, $card]']],
		'the check of the total' => ['aChangedPrice', ['$total !== $cents' => '$total === null']],
		'the mark for a refund' => ['aCancellationThatIsOnlyAcknowledged', ["'unpaid', 'refund due'" => "'', ''"]],
		'the refusal of a transaction' => ['anOuterTransaction', [
			LOCKS => '$work();',
			'$this->inTransaction()' => 'false',
		]],
		'the short turns' => ['aCartThatWaitsForABusyProduct', ['wait: 0.25' => 'wait: 2.0', '=== 8' => '=== 1']],
		'the limit of units' => ['aCartThatCouldHoldUpOthers', ['\d?$' => '\d*$']],
		"the old recipe's ID" => ['anOrderOfTheOldRecipes', ["['checkout', " => "['reserve', "]],
	];
}

function safeguards_of_job(string $package): array
{
	$edits = $package === 'laravel' ? [
		'lock' => ['[Fenced::writes("invoice:$this->invoiceId")]' => '[]'],
		'fence' => ['invoiceId")]' => 'invoiceId")->fenceWrites(false)]'],
		'saved' => ['($changes)->save();' => '($changes);'],
		'transaction' => ['$transactions->isNotEmpty()' => 'false'],
		'cancel' => [' || !$payments->cancel($invoice->payment_id)' => ''],
		'due' => ["status === 'due'" => "status !== 'cancelled'"],
		'receipt' => ["'paid' => Send" => "'paid' => isset(\$isPaid) && Send"],
	] : [
		'lock' => ["#[Locked('invoice:{invoice}')]" => ''],
		'fence' => ["'invoice:{invoice}'" => "'invoice:{invoice}', fenceWrites: false"],
		'saved' => [
			"\$this->db->update('invoices', \$changes, ['id' => \$id]);" => '',
			"['status' => \$status]" => "['status' => \$status, 'payment_id' => \$payment]",
		],
		'transaction' => ['if ($this->db->isTransactionActive() || ' => 'if ('],
		'cancel' => [' || !$this->payments->cancel($payment)' => ''],
		'due' => ["status'] === 'due'" => "status'] !== 'cancelled'"],
		'receipt' => ["'paid' => \$this" => "'paid' => isset(\$isPaid) && \$this"],
	];
	return [
		"the invoice's lock" => ['aGoodCard', $edits['lock']],
		'the fence' => ['aGoodCard', $edits['fence']],
		"the payment's ID before the charge" => ['aGoodCard', $edits['saved']],
		'the cancellation' => ['aDeclineThatADelayedCallFollows', $edits['cancel']],
		'the check of the status' => ['aGoodCard', $edits['due']],
		'the receipt on every attempt' => ['aGoodCard', $edits['receipt']],
		'the refusal of a transaction' => ['anOuterTransaction', $edits['transaction']],
		'the decline of a rejected token' => ['aRejectedToken', ["\$changes = ['status' => 'declined']" => 'return']],
		'the cancellation after an hour' => ['aConfirmationThatKeepsFailing', ['? false' => '? throw $e']],
		'the refusal of an unknown status' => ['anOrderOfTheOldRecipe', ['default => throw' => 'default =>']],
	];
}
