<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Sql;

/**
 * The names in an SQL text that may stand for stored code.
 *
 * @internal
 */
final class QueryNames
{
	/** Common keywords before a parenthesis. Without quotes or a schema, no server takes them for a function. */
	private const RESERVED =
		'/^(select|from|where|and|or|not|in|on|as|exists|values|using|when|then|else|union|all)$/D';

	/**
	 * @param array<string, true> $calls the names before a parenthesis, as the server looks them up
	 * @param array<string, true> $words all names in lower case, if the text may read from a view
	 * @param bool $hasEscapedName PostgreSQL's U&"..." may spell any name
	 */
	private function __construct(
		public readonly array $calls,
		public readonly array $words,
		public readonly bool $hasEscapedName,
	) {
	}

	public static function inQuery(SqlText $text): self
	{
		$calls = [];
		$words = [];
		foreach ($text->names() as [$spelling, $isQualified, $isCalled]) {
			$quote = ['"' => '"', '`' => '`', '[' => ']'][$spelling[0]] ?? null;
			$name = $quote === null ? $spelling : str_replace("$quote$quote", $quote, substr($spelling, 1, -1));
			$words[strtolower($name)] = true;
			if ($isCalled && ($quote !== null || $isQualified || preg_match(self::RESERVED, strtolower($name)) === 0)) {
				$calls[$quote === null ? $text->folded($name) : $name] = true;
			}
		}
		$hasEscapedName = isset($words['u']) && $text->has('\b[uU]&"')
			&& (isset($words['uescape']) || str_contains($text->sql, '\\'));
		return new self($calls, isset($words['from']) || isset($words['table']) ? $words : [], $hasEscapedName);
	}

	/** Also looks into literals, which a function may run, and whose ends MySQL does not show reliably. */
	public static function inCode(string $code, string $driver): self
	{
		$outside = self::inQuery(new SqlText($code, $driver, hasEscapes: $driver === 'mysql'));
		$inside = self::inQuery(new SqlText(str_replace(["'", '$$'], ' ', $code), $driver, hasEscapes: false));
		return new self($outside->calls + $inside->calls, $outside->words + $inside->words, $outside->hasEscapedName);
	}
}
