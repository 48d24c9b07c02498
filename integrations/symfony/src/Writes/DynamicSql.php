<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use RedisLock\Pdo\Writes\SqlText;

/**
 * Finds the statements that MySQL may run from the literals of another one, as in SET @sql = 'SELECT 1'. Each literal
 * stands alone unless CONCAT() joins it to others, so that a value cannot add a clause to the statement beside it.
 * The argument of QUOTE() and the parameters behind USING are only values.
 *
 * @internal
 */
final class DynamicSql
{
	/** Each kind of token has its own first character. */
	private const TOKEN = '[\'"()] | \b (?i: (?: concat | concat_ws | quote ) \s*+ \( | using \b )';

	private const VERB = '\b(?i:select|with|set|do|begin|create|insert|replace|update|delete)\b';

	private const ESCAPES = ['\\\\' => '\\', "\\'" => "'", '\\"' => '"', '\\n' => "\n", '\\r' => "\r", '\\t' => "\t"];

	/** @return iterable<SqlText> */
	public static function statementsIn(string $sql, bool $hasEscapes): iterable
	{
		foreach (self::strings($sql, $hasEscapes) as $string) {
			$text = SqlText::withoutEscapes($string, 'mysql', $hasEscapes);
			if ($text->beginsWith(self::VERB)) {
				yield $text;
			}
		}
	}

	/** @return array<int, string> by the offset of the literal, or of its CONCAT() */
	private static function strings(string $sql, bool $hasEscapes): array
	{
		$text = SqlText::withoutEscapes($sql, 'mysql', $hasEscapes);
		$strings = [];
		// The offsets of the tokens whose parentheses are open.
		$open = [];
		for ($end = 0; ($start = $text->find(self::TOKEN, $end)) < strlen($sql);) {
			$token = strtolower($sql[$start]);
			if ($token === "'" || $token === '"') {
				$end = $text->find("[^$token]", $start);
				$function = $open === [] ? '' : strtolower($sql[end($open)]);
				if ($function !== 'q') {
					$place = $function === 'c' ? (int) end($open) : $start;
					$strings[$place] ??= '';
					$strings[$place] .= self::unquote(substr($sql, $start, $end - $start), $hasEscapes) . ' ';
				}
			} elseif ($token === 'u') {
				$end = $open === [] ? $text->find(';', $start) : $start + 1;
			} elseif ($token === ')') {
				array_pop($open);
				$end = $start + 1;
			} else {
				$open[] = $start;
				$end = (int) strpos($sql, '(', $start) + 1;
			}
		}
		return $strings;
	}

	private static function unquote(string $literal, bool $hasEscapes): string
	{
		$quote = $literal[0];
		return strtr(substr($literal, 1, -1), ["$quote$quote" => $quote] + ($hasEscapes ? self::ESCAPES : []));
	}
}
