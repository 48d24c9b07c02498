<?php

/* The invoices of docs/recipes/database-only.md have no gap, and each order gets one. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

$page = file_get_contents(__DIR__ . '/../../../../docs/recipes/database-only.md');
preg_match('/^```sql\n(CREATE TABLE invoice_counter.*?)^```/ms', $page, $tables);
$trial = new RecipeTrial(BLOCK, $tables[1]);
$issue = fn (int $order, int $year = 2027): string => "issueInvoice(\$db, $order, $year)";

same('2027-000001', $trial->run($issue(1)), 'the first invoice');
same('2027-000001', $trial->run($issue(1)), 'a duplicate gets the same number');
same('2027-000001', $trial->run($issue(1, 2028)), 'even in the next year');

$trial->kill($trial->pause($issue(2), 'after INSERT INTO invoice_counter'));
$trial->kill($trial->pause($issue(2), 'before COMMIT'));
$trial->kill($trial->pause($issue(2), 'after COMMIT'));
same('2027-000002', $trial->run($issue(2)), 'three kills use up no number');

$trial->db->exec("CREATE TRIGGER broken BEFORE INSERT ON invoice BEGIN SELECT RAISE(ABORT, 'broken'); END");
same(PDOException::class, $trial->run($issue(3)), 'a failure is not taken for a duplicate');
$trial->db->exec('DROP TRIGGER broken');

// Each process has begun its transaction before the first one goes on. Two of them have the same order.
$workers = array_map(fn (int $order) => $trial->pause($issue($order), 'before INSERT'), [3, 3, 4, 5]);
array_map(fn (Worker $worker) => $worker->tell('go'), $workers);
$numbers = array_map(fn (Worker $worker) => $worker->end()['output'], $workers);
same($numbers[0], $numbers[1], 'a race for one order gives one number');
sort($numbers);
same(['2027-000003', '2027-000004', '2027-000005'], array_values(array_unique($numbers)), 'and the race leaves no gap');

same('2027-000006', $trial->run($issue(6)), 'the next invoice');
same('2028-000001', $trial->run($issue(7, 2028)), 'a new year begins at 1');
same(range(1, 7), $trial->column('SELECT order_id FROM invoice ORDER BY order_id'), 'one invoice for each order');
