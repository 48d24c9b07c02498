<?php

/* The reader's variables, for the examples in docs/concepts.md. */

declare(strict_types=1);

require __DIR__ . '/fence_table.inc';

$customer = (object) ['id' => 7];
$_POST['code'] = 'SPRING';
extract(['paymentId' => 42, 'cents' => 100, 'number' => 17, 'fence' => 33]);
$payments = new class {
	public function charge(int $cents, string $idempotencyKey): void
	{
	}
};
