<?php
declare(strict_types=1);

// How bench/withdrawals, bench/lists and bench/backlogs print their figures, and write them into the manual.

namespace RedisLock\Bench\Withdrawals;

use RuntimeException;

/** @param array<int|float> $values */
function median(array $values): float
{
	sort($values);
	return $values[intdiv(count($values), 2)];
}

/** @param array<string, list<string>> $rows the first has the titles */
function table(array $rows): string
{
	$lines = [];
	foreach ($rows as $name => $cells) {
		$lines[] = "| $name | " . implode(' | ', $cells) . " |\n";
		if (count($lines) === 1) {
			$lines[] = str_repeat('|---', count($cells) + 1) . "|\n";
		}
	}
	return implode('', $lines);
}

function machine(int $rounds): string
{
	preg_match('/^model name\s*:\s*(.+)$/m', (string) @file_get_contents('/proc/cpuinfo'), $processor);
	return sprintf(
		'Measured at commit %s on %s, %d cores, %d rounds. PHP %s, Laravel 12',
		trim((string) shell_exec('git -C ' . escapeshellarg(__DIR__) . ' rev-parse --short HEAD 2>/dev/null')) ?: '?',
		trim($processor[1] ?? php_uname('m')),
		(int) shell_exec('nproc'),
		$rounds,
		PHP_VERSION,
	);
}

/** Prints the figures. With --write, they also replace those after `<!-- bench: NAME -->`. */
function publish(string $name, string $pageOfTable, string $figures, string $headline): void
{
	echo "\n$figures\n\n$headline\n";
	if (!in_array('--write', $_SERVER['argv'], true)) {
		return;
	}
	write_figures($name, $pageOfTable, $figures);
	write_figures($name, 'README.md', $headline);
}

/** Replaces the text after `<!-- bench: NAME -->`. */
function write_figures(string $name, string $page, string $text): void
{
	$place = "~<!-- bench: $name -->\n\K.*?(?=<!-- /bench -->)~s";
	$old = (string) file_get_contents(__DIR__ . "/../$page");
	$new = preg_replace_callback($place, static fn (): string => "\n$text\n\n", $old, 1, $found);
	if ($found !== 1) {
		throw new RuntimeException("$page has no place for $name");
	}
	file_put_contents(__DIR__ . "/../$page", $new);
}
