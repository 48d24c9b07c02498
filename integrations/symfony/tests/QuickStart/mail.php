<?php

declare(strict_types=1);

// SkeletonTest runs this in the application of docs/symfony/README.md, once its handler sends mail. An attempt that is
// rolled back after send() must leave no mail, and its retry and a duplicate must leave one.

namespace RedisLock\Symfony\Tests\QuickStart;

use App\Kernel;
use App\Message\BillCustomer;
use Symfony\Component\Dotenv\Dotenv;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

require 'vendor/autoload.php';
require __DIR__ . '/../../../../tests/php/include/check.inc';

(new Dotenv())->bootEnv('.env');
$kernel = new Kernel('dev', false);
$kernel->boot();
$doctrine = $kernel->getContainer()->get('doctrine');
$bus = $kernel->getContainer()->get('messenger.default_bus');
$db = $doctrine->getConnection();

$db->insert('customer', ['id' => 40, 'owes' => 0]);
$db->insert('item', ['id' => 40, 'customer' => 40, 'used' => 100, 'billed' => 0]);
$bill = static fn () => $bus->dispatch(new BillCustomer(40, 'A'), [new TransportNamesStamp([])]);
$counts = static fn (): array => [
	$db->fetchOne('SELECT COUNT(*) FROM invoice WHERE customer = 40'),
	$db->fetchOne("SELECT COUNT(*) FROM messenger_messages WHERE queue_name = 'mail'"),
];

// The flush comes after the callback, and so after send().
$db->executeStatement('ALTER TABLE invoice ADD CONSTRAINT refusal CHECK (customer <> 40)');
try {
	$bill();
	check(false, 'the flush fails');
} catch (HandlerFailedException $failure) {
	check(str_contains($failure->getMessage(), 'refusal'), 'the flush fails', $failure->getMessage());
}
$db->executeStatement('ALTER TABLE invoice DROP CONSTRAINT refusal');
same([0, 0], $counts(), 'invoices and mails after a rollback');

$doctrine->resetManager();
$bill();
$bill();
same([1, 1], $counts(), 'invoices and mails after the retry and a duplicate');

echo 'all checked';
