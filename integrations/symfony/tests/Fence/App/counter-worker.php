<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Tests\Support\Environment;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\InMemory\InMemoryTransport;
use Symfony\Component\Messenger\Worker;

// A worker for integrations/pdo/tests/Faults: with arguments it is bin/console, and without them it serves a Sweep.
$loader = require getenv('AUTOLOAD');
foreach (getenv('TEST_RELEASE') ? ['Symfony', 'Common', 'Pdo'] : [] as $package) {
	$folder = getenv('TEST_RELEASE') . '/integrations/' . strtolower($package);
	$loader->setPsr4("RedisLock\\$package\\", "$folder/src");
}
Environment::export([
	'DATABASE_URL' => Shop::urlOf(json_decode(getenv('TEST_DATABASE'), true)),
	'REDISLOCK_DSN' => 'redislock://127.0.0.1:' . getenv('TEST_LOCK_PORT'),
]);
$kernel = new Kernel();
if ($argc > 1) {
	exit((new Application($kernel))->run());
}

$kernel->boot();
$services = $kernel->getContainer()->get('test.service_container');
$events = $services->get('event_dispatcher');
$events->addListener(WorkerRunningEvent::class, static fn (WorkerRunningEvent $event) => $event->getWorker()->stop());
// Each in-memory transport counts from 1. A message with the holder's ID would pass for a redelivery, which is kept.
$events->addListener(WorkerMessageReceivedEvent::class, static function (WorkerMessageReceivedEvent $event): void {
	$event->addStamps(new TransportMessageIdStamp(bin2hex(random_bytes(8))));
});
$events->addListener(WorkerMessageFailedEvent::class, static function (WorkerMessageFailedEvent $event): void {
	for ($cause = $event->getThrowable(); $cause->getPrevious() !== null;) {
		$cause = $cause->getPrevious();
	}
	echo "failed: {$cause->getMessage()}\n";
});
while (($form = fgets(STDIN)) !== false) {
	$message = new Increment(trim($form));
	$stamp = new LockStamp('counter', ttl: 3600.0, dropIfHeld: true, fenceWrites: $message->is('fenceWrites'));
	($queue = new InMemoryTransport())->send(new Envelope($message, [$stamp]));
	(new Worker(['memory' => $queue], $services->get('messenger.default_bus'), $events))->run();
	$services->get('services_resetter')->reset();
	echo "done\n";
}
