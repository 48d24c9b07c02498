<?php

/* A fake with a renewed lock, for "Simulating failures" in docs/extension/testing.md. */

declare(strict_types=1);

require __DIR__ . '/../polyfill.inc';

$locks = new RedisLock\Testing\FakeClient();
$lock = $locks->lock('export', ttl: 30.0, renewFor: 3600.0);
$lock->acquire();
