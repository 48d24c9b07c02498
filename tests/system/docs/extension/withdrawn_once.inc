<?php

/* "Retries" of docs/extension/fencing.md with duplicates and bad input. races/run.php adds pauses and kills. */

declare(strict_types=1);

withdraw($db, 'withdrawal:42', 7, 2500);
same([7500, 0], $balances(), 'a duplicate does nothing');

foreach ([[7, 0], [7, -1], [7, 7501], [9, 1]] as [$id, $cents]) {
	throws(DomainException::class, fn () => withdraw($db, 'withdrawal:43', $id, $cents), "$cents cents from $id");
}
withdraw($db, 'withdrawal:43', 7, 7500);
withdraw($db, 'withdrawal:43', 7, 7500);
same([0, 0], $balances(), 'a refusal does not use up its ID, and a duplicate is not refused for the new balance');
