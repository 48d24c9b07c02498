<?php

/* The default age that docs/once.md gives for the clean-up of docs/pdo/reference.md. */

declare(strict_types=1);

$db = new PDO('sqlite::memory:');
RedisLock\Pdo\Schema::create($db);
foreach ([0, 61, 63] as $days) {
	(new RedisLock\Pdo\FenceGuard($db))->claim("order:$days", (time() - $days * 86400) * 1_000_000);
}
same(1, (new RedisLock\Pdo\CleanUp($db))->run(), 'only the row of 63 days is deleted');
