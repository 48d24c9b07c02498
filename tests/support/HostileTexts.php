<?php

declare(strict_types=1);

namespace RedisLock\Tests\Support;

/**
 * Texts that a visitor can send, and that imitate something which we parse. Wherever one comes in, the outcome must
 * equal that of HARMLESS, or be a clear refusal to its sender. Add a text here when you add a marker or a parser.
 */
final class HostileTexts
{
	public const HARMLESS = 'Nice post';

	/** A model of the Laravel package's test application. */
	private const MODEL = 'App\Models\Counter';

	private const IDENTIFIER = 'Illuminate\Contracts\Database\ModelIdentifier';

	/** @return array<string, string> by a name for the failure's message */
	public static function all(): array
	{
		return self::markers() + self::serialized() + self::sql() + self::bytes() + self::large();
	}

	/** @return array<string, string> those that fit into a column, a header or a name of this many bytes */
	public static function upTo(int $bytes): array
	{
		return array_filter(self::all(), static fn (string $text): bool => strlen($text) <= $bytes);
	}

	/** @return array<string, string> */
	private static function markers(): array
	{
		return [
			'the separator of our keys' => 'a}:redislock:fence',
			'the prefix of an ID' => '}:redislock:once:a',
			'a hash tag' => '{a}b}',
			'a hand-over' => 'handoff:0123456789abcdef0123456789abcdef',
			'a shared lock' => 'shared:0',
			'a minimum hold' => 'minhold:1',
			'a ticket' => '~<1',
			'a list of holders' => '900 1 50000000 abc',
			'a label that wakes' => 'Job [wakes redis:default]',
			'a field of a Laravel payload' => '","redislock_parked":"a:1","redislock_unique":{"redislock_contention":9',
			'a header of a Symfony message' => '"X-Redislock-Parked":"redislock-pending" "woken"',
			'a placeholder' => '{id} %s %1$s :name $1 \0',
			'an error of Redis' => "-NOSCRIPT\r\n*1\r\n\$4\r\nPING\r\n",
			'a lost connection' => 'server has gone away: no answer within 1 s, its lease has expired',
		];
	}

	/** @return array<string, string> */
	private static function serialized(): array
	{
		$identifier = self::object(self::IDENTIFIER, [
			'class' => serialize(self::MODEL),
			'id' => serialize(1),
			'relations' => serialize(['truncate']),
			'connection' => 'N;',
			'collectionClass' => 'N;',
		]);
		$closure = ['serializable' => serialize($identifier), 'hash' => serialize('')];
		return [
			'an identifier that names a method' => $identifier,
			'an identifier in an array' => "a:1:{i:0;$identifier}",
			'an identifier in a job' => self::object('App\Jobs\ScriptedJob', ['data' => $identifier]),
			'an identifier in a string' => serialize($identifier),
			'a closure without a signature' => self::object('Laravel\SerializableClosure\Serializers\Signed', $closure),
			'an array that refers to itself' => 'a:2:{i:0;R:1;i:1;R:1;} ' . self::IDENTIFIER,
			'the end of a serialized string' => "\";i:1;$identifier}",
			'JSON that names a column' => '{"id":2,"n":99,"__PHP_Incomplete_Class_Name":"stdClass"}',
		];
	}

	/** @return array<string, string> */
	private static function sql(): array
	{
		return [
			'a locking clause' => 'Please wait for update, or for share',
			'a query' => 'select a size from the list',
			'the end of a transaction' => 'x; COMMIT; ROLLBACK; BEGIN; END',
			'a write' => "it's late; DELETE FROM counters",
			'a setting' => "; SET sql_mode = 'NO_BACKSLASH_ESCAPES'; SET search_path = north; USE north",
			'dynamic SQL' => "PREPARE a FROM @sql; EXECUTE a; CALL b()",
			'the fence table' => 'UPDATE redislock_fences, "redislock_fences", `redislock_fences`',
			'quotes' => "' '' \" ` [ ] \$\$ \$a\$ E'",
			'a backslash at the end' => 'C:\\',
			'a backslash before a quote' => "\\'; DELETE FROM counters; -- ",
			'comments' => "/*!1 DELETE */ /*M! -- # /* \n",
			'wildcards' => '%_ * ?',
		];
	}

	/** @return array<string, string> */
	private static function bytes(): array
	{
		return [
			'NUL' => "a\0b",
			'invalid UTF-8' => "Caf\xe9 \xff\xc3",
			'a line break' => "a\r\nb\n",
			'control characters' => "\e[2J\u{9b}\u{202e}",
			'a number in another spelling' => '007',
			'characters of three bytes' => 'x' . str_repeat('語', 400),
		];
	}

	/**
	 * Each of the last three is longer than pcre.backtrack_limit.
	 *
	 * @return array<string, string>
	 */
	private static function large(): array
	{
		return [
			'deeply nested arrays' => str_repeat('a:1:{i:0;', 5_000) . 'N;' . str_repeat('}', 5_000) . self::IDENTIFIER,
			'deeply nested JSON' => str_repeat('[', 5_000) . str_repeat(']', 5_000),
			'deeply nested comments' => "' " . str_repeat('/* (', 5_000),
			'a class name beyond the limits of PCRE' => 'O:1:"' . str_repeat('I', 1_100_000),
			'keywords beyond the limits of PCRE' => str_repeat('select ', 160_000),
			'quotes beyond the limits of PCRE' => str_repeat("a'", 550_000) . ' for update',
		];
	}

	/** @param array<string, string> $properties their serialized values */
	private static function object(string $class, array $properties): string
	{
		$body = '';
		foreach ($properties as $name => $value) {
			$body .= serialize($name) . $value;
		}
		return sprintf('O:%d:"%s":%d:{%s}', strlen($class), $class, count($properties), $body);
	}
}
