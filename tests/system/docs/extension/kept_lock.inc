<?php

/* Of the two calls in "Automatic release" of docs/extension/README.md, only the second keeps its lock. */

declare(strict_types=1);

$client = new RedisLock\Client();
same($lock->token(), $client->inspect('report')['token'], 'the second call holds the lock');
check($lock->release(), 'the lock has lasted');
