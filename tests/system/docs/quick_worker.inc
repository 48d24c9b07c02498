<?php

/* The worker of docs/pdo/README.md skips a duplicate, keeps a job that may succeed, and ends at a database error. */

declare(strict_types=1);

(new RedisLock\Pdo\FenceGuard($db))->claim('account:2', RedisLock\Pdo\FenceGuard::MAX_FENCE);
$queue->jobs = [['a', 1, null], ['b', 1, new DomainException()], ['c', 2, null], ['d', 1, new PDOException()]];
ob_start();
throws(PDOException::class, function () use ($fenced, $queue, $handle): void {
	eval(BLOCK);
}, 'a database error');
same("a acknowledged\nb failed\nc retried\n", ob_get_clean(), 'what becomes of each job');
same([1001, 1000, 0], $stored(), 'only the first job is saved, once');
