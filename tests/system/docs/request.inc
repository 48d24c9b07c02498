<?php
/* The purchase of examples/double-submit.php when a worker dies after the payment, or stands still for longer than its lease. */
declare(strict_types=1);

$payments = [];
$provider = function (string $key) use (&$payments): string {
	return $payments[$key] ??= 'payment of ' . $key;
};
$rows = fn (): array => $db->query("SELECT payment FROM purchase WHERE request NOT LIKE '7:%'")->fetchAll(PDO::FETCH_COLUMN);

throws(DomainException::class, fn () => purchase($db, 1, $key, function (string $key) use ($provider) {
	$provider($key);
	throw new DomainException('it dies');
}), 'a worker dies after the payment');
same([], $rows(), 'it writes nothing');
same("payment of 1:$key", purchase($db, 1, $key, $provider), 'the next request finishes the purchase');

purchase($db, 2, $key, function (string $request) use ($db, $key, $provider) {
	(new RedisLock\Client())->forceRelease("purchase:$request");   // as if the lease had ended
	purchase($db, 2, $key, $provider);
	return $provider($request);
});
throws(InvalidArgumentException::class, fn () => purchase($db, 3, '', $provider), 'a form without a key');
same(["payment of 1:$key", "payment of 2:$key"], $rows(), 'one row for each purchase');
same(2, count($payments), 'one payment for each purchase');
