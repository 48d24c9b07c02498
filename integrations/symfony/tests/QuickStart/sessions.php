<?php

declare(strict_types=1);

// SkeletonTest runs this with session locking. A request reads another session through the service that
// docs/recipes/sessions.md names, which is "advised" here. It must keep its own lock, and must not take the other one.

namespace RedisLock\Symfony\Tests\QuickStart;

use App\Kernel;
use RedisLock\Client;
use Symfony\Component\Dotenv\Dotenv;

require 'vendor/autoload.php';
require __DIR__ . '/../../../../tests/php/include/check.inc';

(new Dotenv())->bootEnv('.env');
$kernel = new Kernel('sessions', false);
$kernel->boot();
$services = $kernel->getContainer()->get('test.service_container');
$isLocked = fn (string $id): bool => $services->get(Client::class)->inspect('session:' . hash('sha256', $id))['held'];

$store = $services->get('sessions');
$store->createTable();
$store->write('phone', 'its data');

$session = $services->get('session.factory')->createSession();
$session->set('visits', 1);
same('its data', $services->get('advised')->read('phone'), 'the other session');
same([true, false], [$isLocked($session->getId()), $isLocked('phone')], 'the locks of both sessions');
$session->save();
$store->open('', 'PHPSESSID');
check(str_contains($store->read($session->getId()), 'visits'), 'the request has saved its own session');
echo 'all checked';
