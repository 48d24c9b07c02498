<?php

/* The withdrawal of docs/pdo/README.md returns the new balance, and refuses what would create money. */

declare(strict_types=1);

same(700, $balance, 'the result');
foreach ([[3, 5], [2, 701], [2, -5]] as [$id, $cents]) {
	throws(DomainException::class, function () use ($db, $id, $cents): void {
		eval(BLOCK);
	}, "$cents cents from $id");
}
same([1000, 700, 0], $stored(), 'the balances');
