<?php

/* The process of SharedHostTest: takes each kind of lock, and prints what it saw. */

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\App;

/** Only the Record in this namespace sees it. The bundle has to do without. */
function getmypid(): int
{
	return 0;
}

require getenv('AUTOLOAD');

$kernel = new Kernel();
$kernel->boot();
// Symfony's own handler needs get_cfg_var(), and would hide the cause of a failure.
set_exception_handler(null);
$wired = $kernel->getContainer()->get(Wired::class);
$semaphores = $kernel->getContainer()->get('public_semaphore_factory');

$seen = [];
foreach ([$wired->locks->createLock(...), fn (string $name) => $semaphores->createSemaphore($name, 1)] as $create) {
	[$first, $second] = [$create('a'), $create('a')];
	$seen[] = [$first->acquire(), $second->acquire(), $first->release(), $second->acquire(), $second->release()];
}
$wired->bus->dispatch(new Message\SyncJob('1', 'job'));
echo json_encode($seen);
