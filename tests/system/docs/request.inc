<?php
/* The purchase of examples/double-submit.php when a worker dies after the payment, or stands still for longer than its lease. */
declare(strict_types=1);

$payments = [];
$provider = function (string $key) use (&$payments): string {
	return $payments[$key] ??= 'payment of ' . $key;
};
$rows = fn (): array => $db->query("SELECT payment FROM purchase WHERE request LIKE 'test%'")->fetchAll(PDO::FETCH_COLUMN);

throws(DomainException::class, fn () => purchase($db, 'test-1', function (string $key) use ($provider) {
	$provider($key);
	throw new DomainException('it dies');
}), 'a worker dies after the payment');
same([], $rows(), 'it writes nothing');
same('payment of test-1', purchase($db, 'test-1', $provider), 'the next request finishes the purchase');

purchase($db, 'test-2', function (string $key) use ($db, $provider) {
	(new RedisLock\Client())->forceRelease("purchase:$key");   // as if the lease had ended
	purchase($db, $key, $provider);
	return $provider($key);
});
same(['payment of test-1', 'payment of test-2'], $rows(), 'one row for each purchase');
same(2, count($payments), 'one payment for each purchase');
