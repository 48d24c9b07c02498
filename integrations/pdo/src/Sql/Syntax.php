<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Sql;

use PDO;

/**
 * The settings of a session that decide where its comments, literals and quoted names end.
 *
 * @internal
 */
final class Syntax
{
	/** The variables of MySQL that ofMySql() needs. */
	public const VARIABLES = '@@character_set_client, @@sql_mode, @@version';

	/** The first and the second byte of a character, for the sets in which the second can look like ASCII. */
	private const SHIFT_JIS = ['\x81-\x9f\xe0-\xfc', '\x40-\x7e\x80-\xfc'];

	private const GBK = ['\x81-\xfe', '\x40-\x7e\x80-\xfe'];

	private const BIG5 = ['\xa1-\xf9', '\x40-\x7e\xa1-\xfe'];

	/**
	 * @param array{string, string}|null $doubleBytes
	 * @param bool $hasHighSpaces a byte above 127 may be white space, as MySQL's no-break space is in Latin-1
	 * @param bool $hasAnsiQuotes on MySQL, double quotes enclose a name
	 * @param bool $hasBrackets on MariaDB, square brackets do
	 * @param int|null $version of MySQL or MariaDB, as a version comment spells it
	 */
	public function __construct(
		public readonly ?array $doubleBytes = null,
		public readonly bool $hasHighSpaces = false,
		public readonly bool $hasAnsiQuotes = false,
		public readonly bool $hasBrackets = false,
		public readonly ?int $version = null,
		public readonly bool $isMariaDb = false,
	) {
	}

	/** @param list<string|int|null> $row it begins with the values of VARIABLES */
	public static function ofMySql(array $row): self
	{
		[$charset, $mode, $version] = array_map(strval(...), $row);
		$modes = explode(',', $mode);
		[$major, $minor, $patch] = array_map(intval(...), explode('.', "$version.."));
		$doubleBytes = match ($charset) {
			'sjis', 'cp932' => self::SHIFT_JIS,
			'gbk', 'gb18030' => self::GBK,
			'big5' => self::BIG5,
			default => null,
		};
		return new self(
			$doubleBytes,
			hasHighSpaces: !str_starts_with($charset, 'utf8'),
			hasAnsiQuotes: in_array('ANSI_QUOTES', $modes, true),
			hasBrackets: in_array('MSSQL', $modes, true),
			version: $major * 10000 + $minor * 100 + $patch,
			isMariaDb: str_contains($version, 'MariaDB'),
		);
	}

	public static function askMySql(PDO $pdo): self
	{
		return self::ofMySql(Sql::rows($pdo, self::selectOnMySql(self::VARIABLES))[0]);
	}

	/**
	 * Returns a query for a session's variables, which is several times as fast as SHOW VARIABLES. Without the
	 * parentheses, ProxySQL would turn autocommit on for it. LIMIT overrides sql_select_limit, which could be 0.
	 */
	public static function selectOnMySql(string $columns): string
	{
		return "(SELECT $columns LIMIT 1)";
	}

	/** Returns null for an ordinary encoding. It needs no round trip, because the server reports each change. */
	public static function ofPostgreSql(PDO $pdo): ?self
	{
		preg_match('/Client Encoding: (\w+)/', (string) $pdo->getAttribute(PDO::ATTR_SERVER_INFO), $match);
		return match ($match[1] ?? null) {
			'SJIS', 'SHIFT_JIS_2004' => new self(self::SHIFT_JIS),
			// The server refuses a text with a pair of bytes that its encoding lacks.
			'GBK', 'GB18030', 'BIG5', 'UHC', 'JOHAB' => new self(self::GBK),
			default => null,
		};
	}

	/**
	 * Whether a backslash escapes the next character of a literal. PDO's quote() follows NO_BACKSLASH_ESCAPES and
	 * standard_conforming_strings without a round trip.
	 */
	public static function hasEscapes(PDO $pdo): bool
	{
		return str_contains((string) $pdo->quote('\\'), '\\\\');
	}
}
