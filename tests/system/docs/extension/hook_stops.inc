<?php

/* The hook of docs/extension/long-jobs.md stops the export at its next query. */

declare(strict_types=1);

$betweenQueries = function () use ($lock): void {
	(new RedisLock\Client())->forceRelease('export');
	check(!$lock->renew(), 'a renewal notices the loss');
};
ob_start();
$export = function () use ($lock, $database): void {
	eval(BLOCK);
};
throws(RedisLock\LostException::class, $export, 'a lost lock');
same('', ob_get_clean(), 'the export does not finish');
