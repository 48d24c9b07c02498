<?php

/*
 * Builds one report for each night, however many machines start it. See docs/recipes/cron.md#once-per-night.
 *
 * Schedule it several times a night, so that it is retried after a crash. PHP's time zone often differs from cron's,
 * so let cron pass the date:
 *
 *   0,15,30,45 3-5 * * * bin/report $(date +\%F)
 *
 * If a server freezes until its lock expires, the report may be built twice, but the primary key ensures that only one
 * is saved. To send the report by email, use an outbox table:
 * see docs/recipes/web-requests.md#mail-from-a-request.
 *
 * On MySQL or MariaDB, replace `ON CONFLICT (x) DO NOTHING` with `ON DUPLICATE KEY UPDATE x = x`. Declare the key
 * column as VARBINARY, because lock names are case-sensitive and these databases ignore case by default.
 */

declare(strict_types=1);

$db = new PDO('sqlite::memory:'); // use the database that all machines share
$db->exec('CREATE TABLE report (night CHAR(10) NOT NULL PRIMARY KEY, text TEXT NOT NULL)');

function make_report(PDO $db, string $night, callable $build): string
{
	if (!preg_match('/^\d{4}-\d\d-\d\d$/D', $night)) {
		throw new InvalidArgumentException("'$night' is not a date");
	}
	$lock = new RedisLock("report:$night", ttl: 600.0); // longer than the work; released when the function returns
	if ($lock->acquire() === null) {
		return 'another machine is at work';
	}
	$find = $db->prepare('SELECT 1 FROM report WHERE night = ?');
	$find->execute([$night]);
	if ($find->fetchColumn() !== false) {
		return 'done already';
	}
	$text = $build($night); // the work
	$insert = $db->prepare('INSERT INTO report (night, text) VALUES (?, ?) ON CONFLICT (night) DO NOTHING');
	$insert->execute([$night, $text]);
	return $insert->rowCount() === 1 ? 'done' : 'another machine was faster';
}

$night = $argv[1] ?? date('Y-m-d'); // the date that cron passes
$build = fn (string $night): string => "all orders of $night";
echo implode(', ', array_map(fn () => make_report($db, $night, $build), range(1, 3))), "\n";
