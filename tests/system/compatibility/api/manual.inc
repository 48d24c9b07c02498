<?php

/* Which classes and members a release has shown to its users. Only those must survive it. */

declare(strict_types=1);

final class Manual
{
	/** Where the manual has this short name, it means Symfony's class. */
	private const NAMESAKES = ['RedisLock\Laravel\Lock'];

	/** The code blocks and code spans of all pages. */
	private readonly string $code;

	public function __construct(string $markdown)
	{
		preg_match_all('/```.*?```|`[^`\n]+`/s', $markdown, $found);
		$this->code = implode("\n", $found[0]);
	}

	public static function of(string $tree): self
	{
		$pages = glob("$tree/{README,docs/*,docs/*/*,integrations/*/README}.md", GLOB_BRACE);
		// The internals promise nothing, and the other page names what even older versions had.
		$pages = preg_grep('~/docs/internals/|upgrading-older~', $pages, PREG_GREP_INVERT);
		return new self(implode("\n", array_map(file_get_contents(...), $pages)));
	}

	/** The short name only counts for a public class, because an internal one may be called like anything. */
	public function showsClass(string $class, string $source): bool
	{
		$isInternal = preg_match('/^(\/\*| )\* .*@internal/m', $source) === 1;
		return $this->has($class)
			|| !$isInternal && !in_array($class, self::NAMESAKES, true) && $this->has(self::shortName($class));
	}

	/** Marks the entries of describe_class() as internal that the manual does not show. */
	public function narrow(string $class, array $surface): array
	{
		$short = self::shortName($class);
		foreach ($surface as $key => $entry) {
			$isShown = match (true) {
				str_starts_with($key, 'new '), str_ends_with($key, '::__construct()') =>
					preg_match("/(new |#\\[)[\\w\\\\]*\\b$short\\b|\\b$short\\(/", $this->code) === 1,
				preg_match('/ is a (RedisLock\\\\.*)/', $key, $parent) === 1 => $this->has(self::shortName($parent[1])),
				preg_match('/::\$?(\w+)(\(?)/', $key, $member) === 1 => $this->has($member[1] . $member[2]),
				default => true,
			};
			$surface[$key]['internal'] = !$isShown || ($entry['internal'] ?? false);
			foreach ($entry['parameters'] ?? [] as $position => $parameter) {
				$surface[$key]['parameters'][$position]['type'] = $this->hideClasses($parameter['type']);
			}
		}
		return $surface;
	}

	/** A class that the manual does not show may move, even if it is the type of a parameter. */
	private function hideClasses(string $type): string
	{
		$hide = fn (array $class): string => $this->has(self::shortName($class[0])) ? $class[0] : 'internal';
		return preg_replace_callback('/RedisLock\\\\[\w\\\\]+/', $hide, $type);
	}

	private function has(string $name): bool
	{
		return preg_match('/(?<![\w\\\\])\\\\?' . preg_quote($name, '/') . '(?!(?<=\w)\w)/', $this->code) === 1;
	}

	private static function shortName(string $class): string
	{
		return array_reverse(explode('\\', $class))[0];
	}
}
