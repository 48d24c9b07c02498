<?php

/* Each catch block of "Handling failures" in docs/extension/README.md says the truth about the work. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

$trial = new Trial();
$holder = $trial->client->lock('report', 3600.0);
$holder->acquire();
$trial->start(without_waits(BLOCK));
$trial->expect('The lock was busy, so the work did not start.', 'a busy lock');
$holder->release();

$trial->start(BLOCK);
$trial->duringWork($trial->loseLock(...));
$trial->expect("report built\nThe lock was lost. Some or all of the work may be done.", 'a lost lock');

$trial->start(BLOCK);
$trial->duringWork($trial->server->kill(...));
$trial->expect("report built\n", 'an outage that begins during the work');

$trial->start(BLOCK);
$trial->expect('Redis has failed, so the work did not start.', 'an outage before the work');
