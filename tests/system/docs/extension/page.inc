<?php

/* Takes code from the pages in docs/extension, for the blocks that build on earlier ones. */

declare(strict_types=1);

/** The first block of this page that has the text. */
function block_with(string $page, string $text): string
{
	preg_match_all('/^```\w+\n(.*?)^```/ms', file_get_contents(dirname(__DIR__, 4) . "/docs/extension/$page"), $blocks);
	return current(array_filter($blocks[1], fn (string $block) => str_contains($block, $text)))
		?: throw new LogicException("$page has no block with: $text");
}

/** @return list<string> the statements that create the tables of fencing.md */
function tables_of_fencing(): array
{
	$sql = block_with('fencing.md', 'CREATE TABLE account') . block_with('fencing.md', 'CREATE TABLE finished_job')
		. 'CREATE TABLE payout (account_id INT, cents BIGINT)';
	return array_values(array_filter(array_map(trim(...), explode(';', preg_replace('/--.*/', '', $sql)))));
}
