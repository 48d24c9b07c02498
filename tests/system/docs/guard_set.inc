<?php

/* The lock set of docs/pdo/reference.md is rejected if any one of its locks has a newer holder, and skips a retry. */

declare(strict_types=1);

foreach (['product:1', 'product:2', 'product:3'] as $taken) {
	$db = new PDO('sqlite::memory:');
	RedisLock\Pdo\Schema::create($db);
	$guard = new RedisLock\Pdo\FenceGuard($db);
	$takeover = "\$guard->claim('$taken', \$fences['$taken'] + 1);";
	$code = str_replace('$guard->once(', "$takeover \$guard->once(", strstr(BLOCK, '$products ='));
	throws(RedisLock\Pdo\StaleFenceException::class, function () use ($code, $guard): void {
		eval($code);
	}, "a newer holder of $taken");
}

$db = new PDO('sqlite::memory:');
$db->exec('CREATE TABLE product (stock INT); INSERT INTO product VALUES (1)');
RedisLock\Pdo\Schema::create($db);
$guard = new RedisLock\Pdo\FenceGuard($db);
$stock = fn (): int => $db->query('SELECT stock FROM product')->fetchColumn();
$code = preg_replace(
	['~// … read .*~', '~// … write .*~', '~use \(~'],
	[
		'if ($stock() < 1) { throw new DomainException("sold out"); }',
		'$db->exec("UPDATE product SET stock = stock - 1");',
		'$0$db, $stock, ',
	],
	strstr(BLOCK, '$products ='),
);
eval($code);
eval($code);
same(0, $stock(), 'the retry of an order that took the last item succeeds, and sells nothing');
