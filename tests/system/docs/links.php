<?php

/*
 * Prints each link to a page or a heading that is not there. Run it in the root of the tree, with the tree's files on
 * stdin. It checks the links of Markdown files, and those in the messages, alerts and comments of the product.
 * It also prints each page of the manual that is missing from docs/README.md, and each page of docs/internals
 * that ARCHITECTURE.md does not link to. Finally, it prints each page or heading that a message of the last release
 * names, and that no longer exists.
 */

declare(strict_types=1);

// Messages, alert rules, the dashboard, the man page and comments. Tests may name pages that they make up.
const PRODUCT = '~^(?!.*/tests/)(bin|examples|integrations|man|ops|src|stubs|tool)/~';

// What stays installed while its user reads a newer manual. These are git's pathspecs.
const RELEASED_TEXTS = "man ops src stubs tool 'integrations/*/src/*' 'integrations/*/config/*' ':!*/tests/*' "
	. 'integrations/symfony/recipe';

/** @return list<string> */
function anchors_of(string $page): array
{
	preg_match_all('/^#+ (.*)$/m', preg_replace('/^```.*?^```/ms', '', file_get_contents($page)), $headings);
	$anchor = fn (string $heading): string => strtr(preg_replace('/[^\w\- ]/u', '', strtolower($heading)), ' ', '-');
	return array_map($anchor, $headings[1]);
}

/** @return iterable<array{string, string}> the path of each link's target, and its anchor or '' */
function links_of(string $file): iterable
{
	if (str_ends_with($file, '.md')) {
		preg_match_all('/\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)/', file_get_contents($file), $links, PREG_SET_ORDER);
		foreach ($links as [, $target, $anchor]) {
			yield [$target === '' ? $file : dirname($file) . "/$target", $anchor];
		}
	} elseif (preg_match(PRODUCT, $file)) {
		preg_match_all('~\b(docs/[\w/-]+\.md)#?([\w-]*)~', file_get_contents($file), $links, PREG_SET_ORDER);
		foreach ($links as [, $target, $anchor]) {
			yield [$target, $anchor];
		}
	}
}

/** @return list<string> the pages that the last release's messages name, or nothing without the git history */
function released_links(): array
{
	$releases = file('tests/system/compatibility/releases', FILE_IGNORE_NEW_LINES | FILE_SKIP_EMPTY_LINES);
	$commit = explode(' ', end($releases))[1];
	exec("git grep -ohIE 'docs/[a-z/-]+\.md(#[a-z0-9_-]+)?' $commit -- " . RELEASED_TEXTS . ' 2>/dev/null', $links);
	return array_values(array_unique($links));
}

function leads_somewhere(string $target, string $anchor = ''): bool
{
	return file_exists($target) && ($anchor === '' || in_array($anchor, anchors_of($target), true));
}

foreach (array_filter(file('php://stdin', FILE_IGNORE_NEW_LINES), is_file(...)) as $file) {
	$isOfManual = preg_match('~^docs/((?!README|internals/).*\.md)$~', $file, $page) === 1;
	if ($isOfManual && !str_contains(file_get_contents('docs/README.md'), "]($page[1])")) {
		echo "docs/README.md: it does not link to $file\n";
	}
	if (str_starts_with($file, 'docs/internals/') && !str_contains(file_get_contents('ARCHITECTURE.md'), "]($file")) {
		echo "ARCHITECTURE.md: it does not link to $file\n";
	}
	foreach (links_of($file) as [$target, $anchor]) {
		if (!leads_somewhere($target, $anchor)) {
			echo "$file: this link leads nowhere: ", rtrim("$target#$anchor", '#'), "\n";
		}
	}
}

foreach (released_links() as $link) {
	if (!leads_somewhere(...explode('#', $link, 2))) {
		echo "$link: the messages or alerts of the last release name it, so it must stay\n";
	}
}
