<?php

/* The webhook of examples/webhook.php skips a duplicate, but not the retry of a failed event. */

declare(strict_types=1);

same(false, receive_payment($db, 'evt-1', 7, 200), 'a duplicate');
throws(InvalidArgumentException::class, fn () => receive_payment($db, '', 7, 200), 'an event without an ID');
throws(DomainException::class, fn () => receive_payment($db, 'evt-2', 8, 50), 'an unknown customer');
$db->exec('INSERT INTO customer VALUES (8, 50)');
same(true, receive_payment($db, 'evt-2', 8, 50), 'its retry');
same([300, 0], $db->query('SELECT owes FROM customer ORDER BY id')->fetchAll(PDO::FETCH_COLUMN), 'the balances');
