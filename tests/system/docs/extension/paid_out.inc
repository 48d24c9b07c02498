<?php

/* "Inserts and deletes" of docs/extension/fencing.md pays once. races/run.php adds pauses and kills. */

declare(strict_types=1);

payOut($db, 7);
same([[7, 10000]], $db->query('SELECT * FROM payout')->fetchAll(PDO::FETCH_NUM), 'the payouts');
same([0, 0], $balances(), 'the balances');
