<?php

declare(strict_types=1);

use RedisLock\Pdo\Fenced;
use RedisLock\Testing\FakeClient;

$db = $capsule->getConnection();
$db->beginTransaction();
$locks = new FakeClient();
$locks->transactionLevel = $db->transactionLevel();
$fenced = Fenced::on($db, $locks);
$credit = fn () => $db->table('account')->where('id', 1)->increment('cents', 100);
$balance = fn () => $db->table('account')->where('id', 1)->value('cents');
