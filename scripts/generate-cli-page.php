<?php

/*
 * Prints docs/reference/cli.md with the texts of --help between its "generated" comments. The rest of the page is
 * written by hand, and must have such a block for each command.
 *
 * Usage: scripts/generate
 */

declare(strict_types=1);

use RedisLock\Tool\Application;
use RedisLock\Tool\Commands\Command;
use RedisLock\Tool\Support\ExitCode;
use RedisLock\Tool\Support\Option;

spl_autoload_register(function (string $class): void {
	require __DIR__ . '/../tool/' . strtr(substr($class, strlen('RedisLock\\Tool\\')), '\\', '/') . '.php';
});

/** Turns a phrase of --help into the sentence of a table's cell. */
function sentence(string $help): string
{
	$marked = (string) preg_replace('/(?<![\w-])--[a-z][a-z-]*/', '`$0`', ucfirst($help));
	return str_replace('|', '\|', $marked) . '.';
}

/** @param list<Option> $options */
function table_of_options(array $options): string
{
	$table = "| Option | Meaning |\n|---|---|\n";
	foreach ($options as $option) {
		$short = $option->short === null ? '' : "`-$option->short`, ";
		$long = rtrim("--$option->name $option->value");
		$table .= "| $short`$long` | " . sentence($option->help) . " |\n";
	}
	return $table;
}

/** @param array<string, Command> $commands */
function table_of_commands(array $commands, string $page): string
{
	$table = "| Command | What it does |\n|---|---|\n";
	foreach ($commands as $name => $command) {
		preg_match_all('/^## (.*)/m', (string) strstr($page, "<!-- generated: $name -->", true), $headings);
		$anchor = strtr(strtolower((string) end($headings[1])), ' ', '-');
		$table .= "| [`$name`](#$anchor) | " . sentence($command->summary()) . " |\n";
	}
	return $table;
}

/** @param array<string, Command> $commands */
function table_of_statuses(array $commands): string
{
	$rows = [];
	foreach (ExitCode::common() + [ExitCode::SOFTWARE => 'an internal error occurred'] as $status => $meaning) {
		$rows[$status][] = "| $status | Any | " . sentence($meaning) . " |\n";
	}
	foreach ($commands as $name => $command) {
		foreach ($command->exitCodes() as $status => $meaning) {
			$rows[$status][] = "| $status | `$name` | " . sentence($meaning) . " |\n";
		}
	}
	ksort($rows);
	return "| Status | Command | Meaning |\n|---|---|---|\n" . implode('', array_merge(...$rows));
}

$page = (string) file_get_contents(__DIR__ . '/../docs/reference/cli.md');
$commands = Application::commands();
$blocks = [
	'commands' => table_of_commands($commands, $page),
	'common options' => table_of_options(Option::common()),
	'exit status' => table_of_statuses($commands),
];
foreach ($commands as $name => $command) {
	$options = $command->options() === [] ? '' : "\n" . table_of_options($command->options());
	$blocks[$name] = "`redislock $name {$command->usage()}`\n$options";
}

preg_match_all('/^<!-- generated: (.*) -->$/m', $page, $found);
$unmatched = [...array_diff(array_keys($blocks), $found[1]), ...array_diff($found[1], array_keys($blocks))];
foreach ($unmatched as $name) {
	fwrite(STDERR, "docs/reference/cli.md and the CLI disagree about the block <!-- generated: $name -->\n");
}
if ($unmatched !== []) {
	exit(1);
}
echo preg_replace_callback(
	'~^(<!-- generated: ([^\n]*) -->\n).*?^(?=<!-- /generated -->)~ms',
	fn (array $block): string => "$block[1]\n{$blocks[$block[2]]}\n",
	$page,
);
