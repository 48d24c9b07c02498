<?php

/* Where a sentence says as much as a table, the page gets the sentence. Part of run.php. */

declare(strict_types=1);

/** What the page shows of the text that a part has printed. */
function summary(string $part, string $printed): string
{
	return match ($part) {
		'renewal' => renewal_summary($printed),
		'fibers' => fibers_summary($printed),
		'sets' => sets_summary($printed),
		'cluster' => cluster_summary($printed),
		default => $printed,
	};
}

/** @return list<list<string>> the cells of all tables, with their titles */
function printed_rows(string $printed): array
{
	preg_match_all('/^\| (?!-)(.*) \|$/m', $printed, $lines);
	return array_map(static fn (string $line): array => array_map(trim(...), explode('|', $line)), $lines[1]);
}

function renewal_summary(string $printed): string
{
	$rows = printed_rows($printed);
	[, $locks, $lost, $trips, , $cpu, $memory] = $rows[count($rows) - 1];
	return "\nWith `replicas=1`, $locks locks use $memory of memory and take $cpu of {$rows[0][5]}.\n"
		. "Every 1,000 renewals need $trips round trips, and $lost locks were lost.\n";
}

function fibers_summary(string $printed): string
{
	[, $few, $many, , , [$names, $ticks], , $fewHung, $manyHung] = printed_rows($printed);
	$longest = max((float) $fewHung[1], (float) $manyHung[1]);
	return "\n$few[0] make $few[1] handoffs per second, and $many[0] make $many[1]."
		. " When they poll with `SET NX` every 10 ms, they make $few[2] and $many[2].\n"
		. "\nWhile fibers wait for $names locks, with Redis 2 ms away, a 10 ms timer keeps $ticks of its ticks.\n"
		. "If Redis hangs, calls with a wait of 4 s and a timeout of 1 s end within $longest s.\n";
}

function sets_summary(string $printed): string
{
	$rows = array_slice(printed_rows($printed), 1);
	$most = static fn (int $column): int => max(0, ...array_map(intval(...), array_column($rows, $column)));
	return "\nOn one server, a cluster or a quorum, an uncontended set of up to {$most(1)} locks took at most"
		. " {$most(2)} round trips to acquire, {$most(3)} to renew and {$most(4)} to release.\n";
}

function cluster_summary(string $printed): string
{
	[, [, $time, $ratio, $onOne], , [, , , $onThree]] = printed_rows($printed);
	return "\nAcquiring and releasing a lock takes $time, or $ratio the time on one server.\n"
		. "It costs the servers $onOne of CPU if the locks are on one master, and $onThree if they are on three.\n";
}
