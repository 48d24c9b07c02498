<?php

/* The reader's variables, for the examples in docs/concepts.md. */

declare(strict_types=1);

require __DIR__ . '/fence_table.inc';

$customer = (object) ['id' => 7];
$_POST['code'] = 'SPRING';
extract(['paymentId' => 42, 'cents' => 100, 'parcel' => 'books', 'number' => 17, 'fence' => 33]);
$carrier = new class {
	public function ship(string $parcel, string $idempotencyKey): void
	{
	}
};
