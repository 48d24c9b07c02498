<?php

declare(strict_types=1);

use RedisLock\Pdo\Fenced;
use RedisLock\Testing\FakeClient;

$db->beginTransaction();
$locks = new FakeClient();
$locks->transactionLevel = 0;
$fenced = Fenced::on($db, $locks);
$credit = fn () => $db->exec('UPDATE account SET cents = cents + 100 WHERE id = 1');
$balance = fn () => $db->query('SELECT cents FROM account WHERE id = 1')->fetchColumn();
