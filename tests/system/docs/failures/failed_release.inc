<?php

/* "Releasing a lock" in docs/extension/README.md does not turn finished work into a failure. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

$trial = new Trial();
$trial->start(BLOCK);
$trial->duringWork($trial->loseLock(...));
$trial->expect("report built\nThe lock was lost during the work.\n", 'a lost lock');

$trial->start(BLOCK);
$trial->duringWork($trial->server->kill(...));
$trial->expect("report built\nThe lock may remain until it expires.\n", 'an outage that begins during the work');
