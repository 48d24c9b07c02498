<?php
/*
 * Turns src/lua/*.lua into a C header: text, length and SHA-1 of every script. Or into PHP, for the polyfill: name and text.
 *
 * "--include FILE" on a line of its own is replaced by that file. Comments, blank lines and indentation are left out
 * of the text, because a script that the server does not know yet is sent whole.
 *
 * Usage: php scripts/generate-scripts.php > src/core/resp/rl_scripts_data.h
 *        php scripts/generate-scripts.php php > integrations/polyfill/src/scripts.php
 */
declare(strict_types=1);

const LUA = __DIR__ . '/../src/lua/';

/** @param array<string, true> $included a file that two others include is there once */
function script_lines(string $file, array &$included): array
{
	$lines = [];
	foreach (file(LUA . $file, FILE_IGNORE_NEW_LINES) ?: throw new RuntimeException("cannot read $file") as $line) {
		$line = trim($line);
		if (preg_match('/^--include (\S+)$/', $line, $match)) {
			if (!isset($included[$match[1]])) {
				$included[$match[1]] = true;
				array_push($lines, ...script_lines($match[1], $included));
			}
		} elseif ($line !== '' && !str_starts_with($line, '--')) {
			$lines[] = $line;
		}
	}
	return $lines;
}

/**
 * Shortens names and drops spaces. A release that nobody waits for sends its whole text: the server hashes it each
 * time, and it takes room from the other releases that a stalled server can buffer.
 *
 * @param list<string> $lines
 * @return list<string>
 */
function minified(array $lines): array
{
	$text = implode("\n", $lines);
	$code = preg_replace("/'[^'\n]*'/", "''", $text);
	if (preg_match('/["\\\\]|--|\[\[|\{[^}]*\w = |\b[A-Zcpka]\d?\b/', $code, $found)) {
		throw new RuntimeException("cannot minify a script that contains $found[0]");
	}
	preg_match_all('/^local (?:function )?\K[\w, (]+/m', $code, $declarations);
	$aliases = ['redis.call' => 'c', 'redis.pcall' => 'p', 'KEYS' => 'k', 'ARGV' => 'a'];
	$short = [];
	foreach (preg_split('/\W+/', implode(' ', $declarations[0]), flags: PREG_SPLIT_NO_EMPTY) as $name) {
		$short[$name] ??= chr(ord('A') + count($short) % 26) . (intdiv(count($short), 26) ?: '');
	}
	// Strings and fields stay. So does a space between two words, or where a number or a comment would result.
	$token = "/'[^'\n]*'|redis\.p?call\b|[.:]?\w+|(?<=\w) (?=\w)|(?<=\d) (?=\.)|(?<=-) (?=-)|( )/";
	$short += $aliases;
	$text = preg_replace_callback($token, fn (array $found) => isset($found[1]) ? '' : $short[$found[0]] ?? $found[0], $text);
	return ['local ' . implode(',', $aliases) . '=' . implode(',', array_keys($aliases)), ...explode("\n", $text)];
}

/** @return list<string> */
function script(string $name): array
{
	$included = [];
	$lines = script_lines("$name.lua", $included);
	return $name === 'release' ? minified($lines) : $lines;
}

$files = glob(LUA . '*.lua');
sort($files);
if (($argv[1] ?? '') === 'php') {
	echo "<?php\n/* Made by scripts/generate from src/lua: do not edit. */\nreturn [\n";
	foreach ($files as $file) {
		// Those of a quorum.
		if (preg_match('/^(quorum_|raise)/', basename($file)) === 0) {
			printf("'%s' => <<<'LUA'\n%s\nLUA,\n", basename($file, '.lua'), implode("\n", script(basename($file, '.lua'))));
		}
	}
	echo "];\n";
	exit;
}
$names = $texts = '';
foreach ($files as $file) {
	$name = basename($file, '.lua');
	$lines = script($name);
	$text = implode("\n", $lines);
	$names .= sprintf("\tRL_SCRIPT_%s,\n", strtoupper($name));
	$c = '';
	foreach ($lines as $i => $line) {
		$c .= "\n\t\t\"" . addcslashes($line, '"\\') . ($i < count($lines) - 1 ? '\n' : '') . '"';
	}
	$texts .= sprintf(
		"\t[RL_SCRIPT_%s] = {\n\t\t\"%s\",\n\t\t\"%s\",\n\t\t%d,%s\n\t},\n",
		strtoupper($name), $name, sha1($text), strlen($text), $c
	);
}
echo <<<HEADER
/* Made by scripts/generate from src/lua: do not edit. */
#ifndef RL_SCRIPTS_DATA_H
#define RL_SCRIPTS_DATA_H

typedef enum rl_script_id {
{$names}	RL_SCRIPT_COUNT
} rl_script_id;

#endif

#ifdef RL_SCRIPTS_DATA_TEXTS
static const rl_script scripts[RL_SCRIPT_COUNT] = {
{$texts}};
#endif

HEADER;
