<?php

/* The lock set of docs/fencing.md is rejected if any one of its locks has a newer holder. */

declare(strict_types=1);

foreach (['product:1', 'product:2', 'product:3'] as $taken) {
	$db = new PDO('sqlite::memory:');
	RedisLock\Pdo\Schema::create($db);
	$guard = new RedisLock\Pdo\FenceGuard($db);
	$takeover = "\$guard->claim('$taken', \$fences['$taken'] + 1);";
	$code = str_replace('// … read the stock …', $takeover, strstr(BLOCK, '$products ='));
	throws(RedisLock\Pdo\StaleFenceException::class, function () use ($code, $guard): void {
		eval($code);
	}, "a newer holder of $taken");
}
