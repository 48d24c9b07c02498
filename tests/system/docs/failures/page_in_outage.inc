<?php

/* The page of docs/recipes/web-requests.md builds its report exactly once, whenever Redis fails. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

$trial = new Trial();
$holder = $trial->client->lock('report', 3600.0);
$holder->acquire();
$trial->start(without_waits(BLOCK));
$trial->expect('Try again later.', 'a busy lock');
$holder->release();

$trial->start(BLOCK);
$trial->duringWork(function () use ($trial): void {
	check($trial->client->inspect('report')['held'], 'the page holds its lock during the work');
	$trial->server->kill();
});
$trial->expect("report built\n", 'an outage that begins during the work');

$trial->start(BLOCK);
$logged = fgets($trial->worker->output());
check(str_starts_with($logged, 'Continuing without the lock: '), 'the page logs the outage', $logged);
$trial->duringWork(fn () => null);
$trial->expect("report built\n", 'an outage before the work');
