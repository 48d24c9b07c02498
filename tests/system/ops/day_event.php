<?php

/*
 * Goes through one event of day.php, and prints its metrics.
 *
 *   php OPTIONS day_event.php SOCKET PREFIX EVENT
 */

declare(strict_types=1);

require __DIR__ . '/../../php/include/check.inc';

/** Whether the renewal thread has heard from Redis that the lock is gone. */
function knows_of_loss(RedisLock $lock): bool
{
	try {
		$lock->assertHeld();
		return false;
	} catch (RedisLock\LostException $lost) {
		return str_contains($lost->getMessage(), 'the lock has been lost');
	}
}

[, $socket, $prefix, $event] = $argv;
$client = new RedisLock\Client("unix://$socket", $prefix, timeout: 30.0);
$lock = $client->lock('job:1', $event === 'pause' ? 2.0 : 60.0, renewFor: 600.0);
$lock->acquire(30.0);
switch ($event) {
	case 'traffic':
		for ($i = 2; $i <= 20; $i++) {
			$client->locks(["job:$i", 'job:0'], renewFor: 600.0)->synchronized(fn () => null);
		}
		$client->lock('job:1')->acquire();
		break;
	case 'leader':
		$lock->renew();
		break;
	case 'standby':
		$client->lock('job:1')->acquire(0.01);
		break;
	case 'deployment':
		// A worker that is told to stop leaves the release to the destructor.
		$lock = null;
		break;
	case 'pause':
		echo "ready for the pause\n";
		stream_get_contents(STDIN);
		wait_until(fn () => knows_of_loss($lock), 'the thread has asked Redis');
		break;
	case 'loss':
		$client->forceRelease('job:1');
		break;
}
$lock?->release();
echo RedisLock::metrics();
