<?php
/* The reader's three new servers and php.ini, for the example in docs/operations/quorum.md. */
declare(strict_types=1);

require __DIR__ . '/../../php/quorum/quorum.inc';

$quorum = Quorum::start(3, ready: false);
ini_set('redislock.servers', implode(',', $quorum->dsns()));
