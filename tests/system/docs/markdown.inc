<?php
/* Finds the code blocks of a Markdown file that are to be run, and the notes before them. */
declare(strict_types=1);

final class Block
{
	public ?string $problem = null;
	/** @var list<string> the text of every "expects" and "throws" note */
	public array $expected = [];

	/** @param array<string, string> $notes the comments before it: word => what follows it */
	public function __construct(
		public readonly string $language,
		public readonly int $line,
		public readonly array $notes,
		public string $code = '',
	) {
	}
}

/**
 * The php blocks, and the sh blocks that have a note.
 *
 * @return list<Block>
 */
function blocks_of(string $file): array
{
	$blocks = $notes = $expected = [];
	$block = $fence = $problem = null;
	// The added line exposes a note at the end of the page.
	foreach ([...file($file, FILE_IGNORE_NEW_LINES), '#'] as $number => $line) {
		if ($block !== null) {
			if (rtrim($line) === $fence) {
				$block = null;
			} else {
				$block->code .= preg_replace('/^' . substr($fence, 0, strlen($fence) - strlen(ltrim($fence))) . '/', '', $line) . "\n";
			}
			continue;
		}
		if (preg_match('/^\s*<!--\s*test:\s*(.*?)\s*-->\s*$/', $line, $match)) {
			if (preg_match('/^(?:(run|continues|crontab)|(expects|throws) "(.+)"|(with|then|from) (\S+)|(skip) because (.+))$/', $match[1], $parts)) {
				$parts = array_values(array_filter(array_slice($parts, 1), fn (string $part) => $part !== ''));
				if (in_array($parts[0], ['expects', 'throws'], true)) {
					$expected[] = $parts[1];
				} elseif (isset($notes[$parts[0]])) {
					$problem = "a second note \"$parts[0]\"";
				}
				$notes[$parts[0]] = $parts[1] ?? '';
			} else {
				$problem = "a note that is none: $match[1]";
			}
			continue;
		}
		if (preg_match('/^(\s*)(`{3,}|~{3,})\s*([A-Za-z]*)/', $line, $match)) {
			$fence = $match[1] . $match[2];
			$block = new Block($match[3], $number + 1, $notes);
			$block->expected = $expected;
			if ($match[3] === 'php' || $notes || $problem) {
				$block->problem = $problem ?? match (true) {
					isset($notes['crontab']) => null,
					!in_array($match[3], ['php', 'sh'], true) => 'a note before a block that is neither php nor sh',
					$match[3] === 'sh' && !array_intersect(['run', 'skip', 'from'], array_keys($notes)) => 'a note before an sh block that is not run',
					$match[3] === 'sh' && array_intersect(['with', 'then', 'continues'], array_keys($notes)) => 'a note for php before an sh block',
					default => null,
				};
				$blocks[] = $block;
			}
			$notes = $expected = [];
			$problem = null;
		} elseif (trim($line) !== '' && ($notes || $problem)) {
			// A note belongs to the block right after it.
			$lost = new Block('', $number + 1, []);
			$lost->problem = 'a note that no block follows';
			$blocks[] = $lost;
			$notes = $expected = [];
			$problem = null;
		}
	}
	return $blocks;
}
