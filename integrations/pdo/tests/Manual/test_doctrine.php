<?php

declare(strict_types=1);

use Doctrine\ORM\EntityManager;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\Tests\Manual\Account;
use RedisLock\Testing\FakeClient;

$db = $entityManager->getConnection();
$db->beginTransaction();
$locks = new FakeClient();
$locks->transactionLevel = $db->getTransactionNestingLevel();
$fenced = Fenced::on($entityManager, $locks);
$credit = fn () => $entityManager->find(Account::class, 1)->cents += 100;
$balance = fn () => (new EntityManager($db, $entityManager->getConfiguration()))->find(Account::class, 1)->cents;
