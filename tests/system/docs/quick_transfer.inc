<?php

/* The transfer of docs/pdo/README.md moves the money, and refuses what would create or lose some. */

declare(strict_types=1);

foreach ([[1, 1, 5], [1, 3, 5], [1, '02', 5], [1, 2, 701], [1, 2, -5]] as [$from, $to, $cents]) {
	throws(Throwable::class, function () use ($db, $fenced, $from, $to, $cents): void {
		eval(BLOCK);
	}, "$cents cents from $from to $to");
}
same([700, 1300, 0], $stored(), 'the balances');
