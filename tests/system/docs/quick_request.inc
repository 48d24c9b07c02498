<?php

/* The request of docs/pdo/README.md answers each failure with its status, and saves nothing then. */

declare(strict_types=1);

require __DIR__ . '/polyfill.inc';

$locks = new RedisLock\Testing\FakeClient();
$fenced = RedisLock\Pdo\Fenced::on($db, $locks);
// The command line cannot set a status after its first output.
$answer = function (Closure $deposit) use ($fenced): string {
	$id = 1;
	$paymentId = 'pay-2';
	ob_start();
	eval(str_replace('http_response_code', 'print', BLOCK));
	return ob_get_clean();
};

$holder = $locks->lock('account:1');
$holder->acquire();
same('409', $answer($deposit), 'a busy lock');
$holder->release();

$locks->failure = new RedisLock\ConnectionException('down');
same('503', $answer($deposit), 'an outage');
$locks->failure = null;

same('503', $answer(function () use ($deposit, $locks): void {
	$deposit();
	$locks->forceRelease('account:1');
	$locks->advance(10.0);
}), 'a lost lock');
same([1000, 1300, 0], $stored(), 'only the first payment is saved');

same(['Saved.', 'Saved.'], [$answer($deposit), $answer($deposit)], 'the retry and a duplicate');
same([1000, 1600, 0], $stored(), 'save the second one once');
