<?php

declare(strict_types=1);

// For bench/grown. Boots the application in an environment, and returns a function that sends it one message.

namespace RedisLock\Symfony\Bench;

use Closure;
use Symfony\Component\Messenger\MessageBusInterface;

require __DIR__ . '/Count.php';
require __DIR__ . '/CountHandler.php';
require __DIR__ . '/Kernel.php';

return static function (string $environment): Closure {
	$kernel = new Kernel($environment, false);
	$kernel->boot();
	/** @var MessageBusInterface $bus */
	$bus = $kernel->getContainer()->get('bus');
	return static fn (): mixed => $bus->dispatch(new Count(1, usesOrm: true));
};
