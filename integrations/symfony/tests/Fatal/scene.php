<?php

/* The process of FatalErrorTest: takes each kind of lock, and ends by the code in its last argument. */

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\MigratingLockStore;
use RedisLock\Symfony\SemaphoreStore;
use Symfony\Component\ErrorHandler\ErrorHandler;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory as SymfonyLockFactory;
use Symfony\Component\Lock\Store\RedisStore;
use Symfony\Component\Semaphore\SemaphoreFactory;

[, $autoload, $socket, $names, $end] = $argv;
require $autoload;
ErrorHandler::register();

$client = new Client("unix://$socket", '');
$store = new LockStore($client);
$ours = new LockFactory($store);
$previous = new RedisStore(new Predis\Client("unix://$socket", ['prefix' => 'previous ']));
$semaphores = new SemaphoreFactory(new SemaphoreStore($client));
$locks = [];
foreach (['auto' => true, 'kept' => false] as $kind => $autoRelease) {
	($locks[] = $ours->createLock("$kind lock", 300, $autoRelease))->acquire();
	($locks[] = $ours->createLock("$kind read", 300, $autoRelease))->acquireRead();
	($locks[] = (new SymfonyLockFactory($store))->createLock("$kind plain", 300, $autoRelease))->acquire();
	$migrating = new LockFactory(new MigratingLockStore($store, $previous));
	($locks[] = $migrating->createLock("$kind both", 300, $autoRelease))->acquire();
	($locks[] = $semaphores->createSemaphore($kind, 1, 1, 300, $autoRelease))->acquire();
}
// A Key that a lock with autoRelease has tried before.
$blocker = $ours->createLock('kept key');
$blocker->acquire();
$ours->createLockFromKey($key = new Key('kept key'))->acquire();
$blocker->release();
$ours->createLockFromKey($key, 300, false)->acquire();
($locks[] = $ours->createLockFromKey(unserialize(serialize($key))))->acquire();
// From a worker that does not migrate.
$ours->createLockFromKey($key = new Key('handed over'), 300, false)->acquire();
($locks[] = $migrating->createLockFromKey(unserialize(serialize($key))))->acquire();

if (pcntl_fork() === 0) {
	eval($end);
}
pcntl_wait($status);
$redis = new Predis\Client("unix://$socket");
$isHeld = fn ($name) => $redis->exists($name) === 1;
echo "\nheld: ", implode(',', array_filter(explode(',', $names), $isHeld)), "\n";
register_shutdown_function(fn () => print('at shutdown: ' . json_encode($isHeld('auto:semaphore'))));
eval($end);
