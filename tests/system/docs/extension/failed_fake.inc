<?php

/* The fake fails as "Simulating failures" in docs/extension/testing.md says. */

declare(strict_types=1);

throws(RedisLock\LostException::class, $lock->assertHeld(...), 'a broken lock');
$other = $locks->lock('other', ttl: 30.0, renewFor: 3600.0);
throws(RedisLock\ConnectionException::class, $other->acquire(...), 'an outage');

$failure = $locks->failure;
$locks->failure = null;
check($other->acquire() !== null, 'the outage has ended');
$locks->failure = $failure;
$locks->advance(30.0);
throws(RedisLock\LostException::class, $other->assertHeld(...), 'a whole TTL of an outage');
