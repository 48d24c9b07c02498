<?php

/* The loop of examples/monthly-fees.php goes on after a failed wallet, and its next run only charges that one. */

declare(strict_types=1);

$db->exec("CREATE TRIGGER broken BEFORE UPDATE ON wallet WHEN old.id = 1 BEGIN SELECT RAISE(ABORT, 'broken'); END");
same([1], charge_fees($db, '2027-02'), 'one wallet fails');
$db->exec('DROP TRIGGER broken');
same([], charge_fees($db, '2027-02'), 'the second run succeeds');
try {
	charge_fees($db, '2027-2');
} catch (InvalidArgumentException) {
	$refused = true;
}
same(true, $refused ?? false, 'another spelling of the month is refused');
same([800, 800], $db->query('SELECT cents FROM wallet')->fetchAll(PDO::FETCH_COLUMN), 'one fee for each month');
