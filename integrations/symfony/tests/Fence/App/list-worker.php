<?php

// Adds 1 to both counters under a list of locks. The arguments are the names, the number of calls, and "bus" if a
// handler makes them.

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;

require getenv('AUTOLOAD');

$kernel = new Kernel();
$kernel->boot();
$services = $kernel->getContainer()->get('test.service_container');
$counters = $services->get('doctrine')->getRepository(Counter::class)->findAll();
$add = static fn () => array_map(static fn (Counter $counter): int => $counter->n++, $counters);
$call = static fn () => $services->get('fenced')->run(explode(',', $argv[1]), $add, wait: 60.0);
for ($left = (int) $argv[2]; $left > 0; $left--) {
	if (isset($argv[3])) {
		$services->get('messenger.default_bus')->dispatch(new Work($call));
	} else {
		$call();
	}
}
