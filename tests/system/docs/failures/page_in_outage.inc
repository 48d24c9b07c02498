<?php

/* The page of docs/extension/README.md builds its report exactly once, whenever Redis fails. */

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

// The block itself must turn the retries off. Each of them would open a connection.
$trial->start("ini_set('redislock.retry_for', '10');\n" . BLOCK . <<<'PHP'
	preg_match('/^redislock_connections_total (\d+)/m', RedisLock::metrics(), $opened);
	echo $opened[1] <= 2 ? 'without retries' : "$opened[1] connections";
	PHP);
$logged = fgets($trial->worker->output());
check(str_starts_with($logged, 'Continuing without the lock: '), 'the page logs the outage', $logged);
$trial->duringWork(fn () => null);
$trial->expect("report built\nwithout retries", 'an outage before the work');
