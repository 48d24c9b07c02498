<?php

/* A retry of the deposit in docs/concepts.md changes nothing, and a failed deposit is not recorded. */

declare(strict_types=1);

eval(BLOCK);
same(10050, $db->query('SELECT cents FROM account')->fetchColumn(), 'the balance after a retry');

$paymentId++;
$db->exec('DELETE FROM account');
$pay = function () use ($db, $paymentId): void {
	eval(BLOCK);
};
throws(DomainException::class, $pay, 'a missing account');
$db->exec('INSERT INTO account VALUES (7, 0)');
$pay();
same(50, $db->query('SELECT cents FROM account')->fetchColumn(), 'the balance after the retry of a failure');
