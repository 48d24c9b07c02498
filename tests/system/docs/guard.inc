<?php

/* The holder of docs/pdo/reference.md is refused once a later holder has come. */

declare(strict_types=1);

same(false, $lock->isHeld(), 'the block releases its lock');
$later = $lock->acquire();
$guard->claim('invoices', $later);

$db->beginTransaction();
throws(RedisLock\Pdo\StaleFenceException::class, fn () => $guard->check('invoices', $fence), 'the earlier holder');
$db->rollBack();
