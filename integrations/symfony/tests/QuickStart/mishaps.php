<?php
declare(strict_types=1);

// SkeletonTest runs this in the application of docs/symfony/README.md, with doctrine_transaction and a queue on a
// connection of its own. The page's code meets bad input, missing rows, an early follow-up, a held lock and an outage.
// It must
// write once, or refuse and then write on the retry.

namespace RedisLock\Symfony\Tests\QuickStart;

use App\Kernel;
use App\Message\BillCustomer;
use Doctrine\DBAL\Connection;
use RedisLock\Client;
use RedisLock\Pdo\FenceGuard;
use Symfony\Component\Dotenv\Dotenv;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

require 'vendor/autoload.php';
require __DIR__ . '/../../../../tests/php/include/check.inc';

function service(string $id): object
{
	return $GLOBALS['kernel']->getContainer()->get('test.service_container')->get($id);
}

function db(): Connection
{
	return service('doctrine.dbal.default_connection');
}

/** The customer's usage is worth 500 cents. */
function add_customer(int $id): void
{
	db()->insert('customer', ['id' => $id, 'owes' => 0]);
	db()->insert('item', ['id' => $id, 'customer' => $id, 'used' => 100, 'billed' => 0]);
}

function expect_books(int $customer, string $when, int $invoices = 0, int $billed = 0, int $owes = 0): void
{
	same([$invoices, $billed, $owes], [
		db()->fetchOne('SELECT COUNT(*) FROM invoice WHERE customer = ?', [$customer]),
		db()->fetchOne('SELECT billed FROM item WHERE customer = ?', [$customer]),
		db()->fetchOne('SELECT owes FROM customer WHERE id = ?', [$customer]),
	], "invoices, billed units and debt $when");
}

/** @param array<string, mixed> $fields */
function post(string $path, array $fields = []): int
{
	return service('kernel')->handle(Request::create($path, 'POST', $fields))->getStatusCode();
}

function bill(int $customer, string $number, bool $isSynchronous = false): void
{
	$stamps = $isSynchronous ? [new TransportNamesStamp([])] : [];
	service('messenger.default_bus')->dispatch(new BillCustomer($customer, $number), $stamps);
}

function console(string $command): string
{
	exec("bin/console $command 2>&1", $lines, $status);
	check($status === 0, $command, $lines);
	return implode("\n", $lines);
}

/** A worker attempts the next message, without waiting for its delay. Returns the worker's log. */
function attempt(): string
{
	service('doctrine.dbal.broker_connection')
		->executeStatement("UPDATE messenger_messages SET available_at = '2000-01-01'");
	return console('messenger:consume async -vv --limit=1 --time-limit=60');
}

function queue_size(string $queue): int
{
	return db()->fetchOne('SELECT COUNT(*) FROM messenger_messages WHERE queue_name = ?', [$queue]);
}

/** @return int the number of messages that have failed for good */
function drain(): int
{
	for ($attempts = 0; $attempts < 20 && queue_size('default') > 0; $attempts++) {
		attempt();
	}
	same(0, queue_size('default'), 'the queue empties');
	return queue_size('failed');
}

function expect_retry(string $message, string $what): void
{
	$log = attempt();
	check(str_contains($log, "$message. Sending for retry"), "$what is retried", $log);
}

(new Dotenv())->bootEnv('.env');
$kernel = new Kernel('mishaps', false);
$kernel->boot();

db()->executeStatement('CREATE TABLE job_log (message TEXT)');

$payment = ['id' => 'early', 'customer' => '20', 'cents' => '200'];
same(404, post('/payments', $payment), 'a payment of an unknown customer');
add_customer(20);
foreach (['id' => ['', ' ', null, ['a']], 'customer' => ['', ['20']], 'cents' => [null, 'x', '-1']] as $key => $bad) {
	foreach ($bad as $value) {
		$status = post('/payments', [$key => $value] + $payment);
		between(400, 422, $status, "a payment with the $key " . json_encode($value));
	}
}
expect_books(20, 'after refused payments');
same([200, 200], [post('/payments', $payment), post('/payments', $payment)], 'the payment is resent twice');
expect_books(20, 'after the resent payment', owes: -200);

bill(21, 'early');
expect_retry('BillCustomer', 'an invoice for an unknown customer');
add_customer(21);
drain();
expect_books(21, 'once the customer exists', invoices: 1, billed: 100, owes: 500);

add_customer(22);
bill(22, '');
same(1, drain(), 'an invoice without a number fails');
expect_books(22, 'after an empty number');
db()->delete('messenger_messages', ['queue_name' => 'failed']);
bill(22, 'early');
drain();
expect_books(22, "with another customer's number", invoices: 1, billed: 100, owes: 500);

add_customer(23);
db()->transactional(static function (): void {
	bill(23, 'uncommitted', isSynchronous: true);
	expect_retry('BookInvoice', 'a follow-up before the commit');
});
drain();
expect_books(23, 'after an early follow-up', invoices: 1, billed: 100, owes: 500);

add_customer(24);
bill(24, 'orphan', isSynchronous: true);
db()->delete('customer', ['id' => 24]);
expect_retry('BookInvoice', 'a follow-up without its customer');
db()->insert('customer', ['id' => 24, 'owes' => 0]);
drain();
expect_books(24, 'once the customer is restored', invoices: 1, billed: 100, owes: 500);

add_customer(25);
same(404, post('/customers/99/waive'), 'the controller with an unknown customer');
$lock = service(Client::class)->lock('customer:25', 3600);
check($lock->acquire() !== null, 'another holder gets the lock');
same(409, post('/customers/25/waive'), 'the controller while the lock is held');
check(in_array(post('/customers/025/waive'), [404, 409], true), 'another spelling of the ID is refused too');
bill(25, 'held');
attempt();
same(200, post('/payments', ['id' => 'held', 'customer' => '25'] + $payment), 'a payment needs no lock');
expect_books(25, 'while the lock is held', owes: -200);
$lock->release();
drain();
expect_books(25, 'after the release', invoices: 1, billed: 100, owes: 300);

add_customer(26);
same(200, post('/customers/26/waive'), 'the controller with a free lock');
expect_books(26, 'right after the request', billed: 100);
bill(26, 'waived');
same(0, drain(), 'an invoice of 0 cents succeeds');
expect_books(26, 'after waived usage', invoices: 1, billed: 100);

add_customer(27);
$guard = new FenceGuard(db()->getNativeConnection());
db()->transactional(static fn () => $guard->check('customer:27', FenceGuard::MAX_FENCE));
same(500, post('/customers/27/waive'), 'the controller after a later holder');
expect_books(27, 'after an overtaken request');

$entries = fn (): int => db()->fetchOne('SELECT COUNT(*) FROM job_log');
same(0, $entries(), 'the listener of docs/symfony/messages.md has ignored the other failures');
bill(27, 'overtaken');
expect_retry('BillCustomer', 'an overtaken message');
same(1, $entries(), 'the listener logs the rejection');
db()->executeStatement('DELETE FROM messenger_messages');
db()->executeStatement('DROP TABLE job_log');

same(false, db()->isTransactionActive(), 'no transaction stays open');

add_customer(28);
$_ENV['REDISLOCK_DSN'] = $_SERVER['REDISLOCK_DSN'] = 'unix://' . getcwd() . '/var/stopped';
$kernel = new Kernel('mishaps', false);
$kernel->boot();
same(503, post('/customers/28/waive'), 'the controller while Redis is down');
expect_books(28, 'after an outage');

echo 'all checked';
