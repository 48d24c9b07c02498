<?php

/* The form of examples/edit-form.php undoes no sale, and its write is fenced. */

declare(strict_types=1);

$row = fn (): array => $db->query('SELECT name, stock FROM product')->fetch(PDO::FETCH_NUM);
$db->exec('UPDATE product SET stock = stock - 5');
same(false, save_product($db, 1, 'Outdated', 130, 120, 'a'), 'a form that changes an outdated stock is rejected');
same(['Green tea', 115], $row(), 'it saves nothing');
same(true, save_product($db, 1, 'Renamed', 120, 120, 'b'), 'a form that leaves the stock alone is accepted');
same(['Renamed', 115], $row(), 'it keeps the sales');
same(false, save_product($db, 1, 'Outdated', 130, 120, 'a'), 'a rejected form is rejected again');

same(true, save_product($db, 1, 'Renamed', 117, 115, 'c'), 'two more are in stock');
$db->exec('UPDATE product SET stock = stock - 2');
same(true, save_product($db, 1, 'Resent', 117, 115, 'c'), 'the form is sent again after two sales');
same(['Resent', 115], $row(), 'it keeps those sales too');
throws(InvalidArgumentException::class, fn () => save_product($db, 1, 'No ID', 1, 115, ''), 'a form without an ID');
throws(InvalidArgumentException::class, fn () => save_product($db, 1, 'Tea', -1, 115, 'e'), 'a negative stock');

(new RedisLock\Pdo\FenceGuard($db))->claim('product:1', RedisLock\Pdo\FenceGuard::MAX_FENCE);
throws(RedisLock\Pdo\StaleFenceException::class, fn () => save_product($db, 1, 'Late', 1, 115, 'd'), 'a newer holder');
