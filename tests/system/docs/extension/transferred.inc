<?php

/* "Several rows" of docs/extension/fencing.md with a duplicate and bad input. races/run.php adds pauses and kills. */

declare(strict_types=1);

throws(ValueError::class, fn () => transfer($db, 'a', 7, 7, 100), 'a transfer to the same account');
foreach ([[7, 8, 0], [7, 8, -1], [7, 8, 7501], [7, 9, 1], [9, 7, 1]] as $arguments) {
	throws(DomainException::class, fn () => transfer($db, 'a', ...$arguments), implode(', ', $arguments));
}
same([7500, 2500], $balances(), 'only the transfer of the page has changed the accounts');
transfer($db, 'a', 8, 7, 2500);
transfer($db, 'a', 8, 7, 2500);
same([10000, 0], $balances(), 'a transfer that empties the account, and its duplicate');
