<?php

/*
 * Makes one purchase for a form that is submitted twice.
 * See docs/recipes/web-requests.md#a-request-that-does-not-run-twice.
 * The form has a hidden field with a random key, such as bin2hex(random_bytes(16)).
 *
 * If the worker dies or pauses before the INSERT, the next request calls the provider with the same idempotency key,
 * and must get the first payment back. A provider may forget the key, so follow
 * docs/recipes/payments.md#calling-the-provider.
 *
 * On MySQL or MariaDB, replace `ON CONFLICT (x) DO NOTHING` with `ON DUPLICATE KEY UPDATE x = x`. Declare the key
 * column as VARBINARY, because lock names are case-sensitive and these databases ignore case by default.
 */

declare(strict_types=1);

$db = new PDO('sqlite::memory:'); // use your database here
$db->exec('CREATE TABLE purchase (request VARCHAR(100) NOT NULL PRIMARY KEY, payment VARCHAR(100) NOT NULL)');

/**
 * Take $user from the session, and never from the form. A repeated key returns the first payment, even if the rest of
 * the form has changed, so only deliver what that payment was for.
 */
function purchase(PDO $db, int $user, string $key, callable $pay): string
{
	if (!preg_match('/^[0-9a-f]{32}$/D', $key)) {
		throw new InvalidArgumentException('the form has no valid key'); // answer with status 422
	}
	$request = "$user:$key"; // so that no user gets the answer of another one
	$lock = new RedisLock("purchase:$request", ttl: 60.0); // longer than the provider's timeout
	if ($lock->acquire(wait: 10.0) === null) {
		throw new RuntimeException('the first request is still at work'); // answer with status 409
	}
	$find = $db->prepare('SELECT payment FROM purchase WHERE request = ?');
	$find->execute([$request]);
	$payment = $find->fetchColumn();
	if ($payment === false) {
		$payment = $pay($request); // it must take the money only once for each key
		$insert = $db->prepare('INSERT INTO purchase VALUES (?, ?) ON CONFLICT (request) DO NOTHING');
		$insert->execute([$request, $payment]);
	}
	return (string) $payment;
}

$count = 0;
$pay = function (string $key) use (&$count): string {
	// Call your payment provider here.
	$count++;
	return "payment-$count";
};
$key = '9f2c4e1a7b3d48c6a05e6f1d2b8c7a34'; // from the form
echo purchase($db, 7, $key, $pay), ' ', purchase($db, 7, $key, $pay), "\n";
