<?php

declare(strict_types=1);

namespace RedisLock\Tests\Races;

use Closure;
use LogicException;

/** A page's first PHP block that uses a database, or a program, with what it promises about its data. */
final class Example
{
	/** The statements that create and fill its tables. They run once, before the workers. */
	public readonly string $setUp;
	public readonly string $code;

	/**
	 * @param list<string> $locks the names that it locks
	 * @param string $query reads the data afterwards
	 * @param Closure(int): list<int|string> $expected that column, after so many runs have succeeded
	 * @param array<string, string> $edits what a reader fills in: the page's text => the code
	 * @param list<string> $unknown the outcomes after which a run may have committed or not
	 * @param ?string $needsRowIn with this table empty, the example must throw
	 * @param bool $isFenced false: it promises nothing once its lease has ended
	 * @param string $blockWith on a page with several examples, skips the blocks that lack this text
	 * @param ?string $rival other code that changes the same data. The first worker runs it instead of the example
	 * @param bool $usesMysqli its $db is a mysqli connection
	 */
	public function __construct(
		public readonly string $file,
		public readonly array $locks,
		public readonly string $query,
		public readonly Closure $expected,
		array $edits = [],
		string $append = '',
		public readonly array $unknown = ['killed'],
		public readonly ?string $needsRowIn = null,
		public readonly bool $isFenced = true,
		string $blockWith = '',
		public readonly ?string $rival = null,
		public readonly bool $usesMysqli = false,
	) {
		$code = self::read(dirname(__DIR__, 4) . "/$file", $blockWith) . $append;
		foreach ($edits as $text => $replacement) {
			if (!str_contains($code, $text)) {
				throw new LogicException("$file no longer has: $text");
			}
			$code = str_replace($text, $replacement, $code);
		}
		$code = preg_replace(['/^<\?php/', '/^\$db = new PDO.*/m'], '', without_waits($code));
		$setUp = '/^(\$db->exec\(.(CREATE|ALTER|INSERT)|\S*Schema::create).*?\);$/ms';
		preg_match_all($setUp, $code, $statements);
		preg_match_all('/^use .*/m', $code, $imports);
		$this->setUp = implode("\n", [...$imports[0], ...$statements[0]]);
		$this->code = preg_replace($setUp, '', $code);
	}

	private static function read(string $path, string $blockWith): string
	{
		if (str_ends_with($path, '.php')) {
			return file_get_contents($path);
		}
		$usesDatabase = fn ($block) => $block->language === 'php' && preg_match('/\$(db|pdo)\b/', $block->code);
		$blocks = array_filter(blocks_of($path), fn ($block) => str_contains($block->code, $blockWith));
		return current(array_filter($blocks, $usesDatabase))->code;
	}
}
