<?php

/*
 * Prints each exception, php.ini setting and DSN option that only the code has, or only its page in docs/reference.
 * An entry is a name in the first cell of a table's row. Run it in the root of the tree, with its files on stdin.
 */

declare(strict_types=1);

/** @return list<string> what stands between backticks in the first cells of the tables that begin with this header */
function entries_of(string $page, string $header): array
{
	preg_match_all("/^\\| $header \\|.*\\n((?:\\|.*\\n)+)/m", file_get_contents($page), $tables);
	preg_match_all('/^\|([^|]*)/m', implode('', $tables[1]), $cells);
	// In "`Child`, a `Parent`", only the child is an entry.
	preg_match_all('/(?<!, a )`([\w\\\\\[\]]+)`/', implode(' ', $cells[1]), $names);
	return $names[1];
}

/**
 * @param list<string> $files
 * @return list<string> the classes of the stub and the packages that can be thrown, relative to the namespace RedisLock
 */
function exceptions_in(array $files): array
{
	$parents = [];
	foreach (preg_grep('~^(stubs|integrations/[^/]+/src)/.*\.php$~', $files) as $file) {
		$code = file_get_contents($file);
		$namespace = preg_match('/^namespace RedisLock\\\\([\w\\\\]+);/m', $code, $found) ? "$found[1]\\" : '';
		preg_match_all('/^\s*(?:\w+ )*class (\w+)\s+extends\s+(?:\S*\\\\)?(\w+)/m', $code, $classes, PREG_SET_ORDER);
		foreach ($classes as [, $class, $parent]) {
			$parents[$namespace . $class] = $parent;
		}
	}
	return array_keys(preg_grep('/(Exception|Error)$/', $parents));
}

/** @return list<string> each setting with its default, as in "redislock.timeout = 1.0" */
function settings_in_code(): array
{
	preg_match_all('/^#define (\w+) (".*")$/m', file_get_contents('src/php/settings.h'), $constants);
	$code = strtr(file_get_contents('src/php/settings.c'), array_combine($constants[1], $constants[2]));
	preg_match_all('/PHP_INI_\w+\(\s*"(redislock\.\w+)",\s*"?([^",]*)/', $code, $settings);
	return array_map(fn (string $name, string $default): string => "$name = $default", $settings[1], $settings[2]);
}

/** @return list<string> */
function settings_on(string $page): array
{
	preg_match_all('/^\| `(redislock\.\w+)` \| (?:`([^`]*)`|None) \|/m', file_get_contents($page), $rows);
	return array_map(fn (string $name, string $default): string => "$name = $default", $rows[1], $rows[2]);
}

/** @return list<string> every spelling of every option */
function dsn_options_in_code(): array
{
	preg_match('/ names\[RL_DSN_UNKNOWN\] = \{(.*?)^\};/ms', file_get_contents('src/core/dsn/dsn_names.c'), $table);
	preg_match_all('/"([^"]*)"/', $table[1], $lists);
	// The page says in one sentence that stream[…] is another spelling of ssl[…].
	$names = str_replace('stream[', 'ssl[', implode(' ', $lists[1]));
	return preg_split('/ /', $names, flags: PREG_SPLIT_NO_EMPTY);
}

/**
 * @param list<string> $inCode
 * @param list<string> $onPage
 */
function compare(string $page, array $inCode, array $onPage): void
{
	foreach (array_unique(array_diff($inCode, $onPage)) as $name) {
		echo "$page: the code has this, but the page has no row for it: $name\n";
	}
	foreach (array_unique(array_diff($onPage, $inCode)) as $name) {
		echo "$page: the page has a row for this, but the code does not have it: $name\n";
	}
}

$page = 'docs/reference/exceptions.md';
compare($page, exceptions_in(file('php://stdin', FILE_IGNORE_NEW_LINES)), entries_of($page, 'Exception'));

$page = 'docs/reference/configuration.md';
compare($page, settings_in_code(), settings_on($page));
compare($page, dsn_options_in_code(), entries_of($page, 'Option'));
