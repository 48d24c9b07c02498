<?php

/*
 * php keeps_checks.php OLD NEW FOLDER: exits with 0 if the class in NEW still checks everything that OLD did.
 * FOLDER has the old tests.
 *
 * NEW may differ in comments and layout, add imports, tests and helpers, and change a tearDown() that only cleans up.
 * Any other difference counts, because an assertion also changes its meaning when its set-up changes.
 */
declare(strict_types=1);

/** @return list<string> the statements of the file and the members of its classes, with a space after each token */
function members(string $file): array
{
	[$members, $member, $depth] = [[], '', 0];
	foreach (PhpToken::tokenize(file_get_contents($file)) as $token) {
		if ($token->isIgnorable()) {
			continue;
		}
		$member .= "$token->text ";
		$depth += (int) $token->is([ord('{'), T_CURLY_OPEN, T_DOLLAR_OPEN_CURLY_BRACES]) - (int) $token->is(ord('}'));
		if ($depth <= 1 && $token->is([ord(';'), ord('{'), ord('}')])) {
			// The depth tells an import from the use of a trait.
			$members[] = "$depth $member";
			$member = '';
		}
	}
	return [...$members, $member];
}

function method_name(string $member): ?string
{
	return preg_match('/\bfunction (\w+) \(/', $member, $match) ? $match[1] : null;
}

/** A method that tearDown() calls may assert something, so the new tearDown() must make those calls too. */
function only_cleans_up(string $old, string $new): bool
{
	preg_match_all('/(\$this ->|(self|static|parent) ::) \w+ \([^;]*/', $old, $calls);
	return !preg_match('/assert|expect|fail|throw/i', $old)
		&& array_filter($calls[0], static fn (string $call): bool => !str_contains($new, $call)) === [];
}

/** A new method may override another if the old tests or PHPUnit already use its name. */
function is_known(string $name, string $folder): bool
{
	exec('grep -rqwF ' . escapeshellarg($name) . ' ' . escapeshellarg($folder), result_code: $status);
	return $status !== 1 || preg_match('/^(setUp|tearDown|assert(Pre|Post)Conditions)/', $name);
}

/** Whether the old tests behave as before with this new member. */
function is_harmless(string $member, string $oldFile, string $folder): bool
{
	if (preg_match('/^0 use .*\b(\w+) ; $/', $member, $import)) {
		// An import can change what a name refers to.
		return !str_contains(implode(members($oldFile)), " $import[1] ");
	}
	$name = method_name($member);
	// Frameworks discover the methods of an application's classes, such as a job's tries(), by their names.
	if ($name === null || !preg_match('/Test(Case)?\.php$/', $oldFile) || is_known($name, $folder)) {
		return false;
	}
	// An attribute such as #[Before] makes PHPUnit call the method for the old tests too.
	return str_starts_with($name, 'test') || !str_contains($member, '#[');
}

[$old, $new] = [members($argv[1]), members($argv[2])];
[$removed, $added] = [array_diff($old, $new), array_diff($new, $old)];
$isTearDown = static fn (string $member): bool => method_name($member) === 'tearDown';
[$oldTearDown, $newTearDown] = [array_filter($removed, $isTearDown), array_filter($added, $isTearDown)];
// A class without a tearDown() inherits one.
if (only_cleans_up(implode($oldTearDown) ?: 'parent :: tearDown ( ) ;', implode($newTearDown))) {
	[$removed, $added] = [array_diff($removed, $oldTearDown), array_diff($added, $newTearDown)];
}
foreach ($added as $member) {
	if (!is_harmless($member, $argv[1], $argv[3])) {
		exit(1);
	}
}
exit($removed === [] ? 0 : 1);
