<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * Wraps a script so that we can tell whether its reply is whole, and whether it answers our command.
 *
 * phpredis and Predis take part of a line for a whole one, and any reply for that of the last command. The reply
 * therefore ends with a nonce. It only consists of integers, because phpredis 5 and Predis before 3.7 can loop for ever
 * on a string that is cut off.
 *
 * @internal
 */
final class Envelope
{
	private const NUMBER = -1;
	private const NOTHING = -2;

	/**
	 * The first integer is 1 for a list. Each value is NUMBER and that number, NOTHING, or the length of a string and
	 * its bytes in fours. The script begins on the first line, so that errors keep their line numbers.
	 */
	private const SCRIPT = <<<'LUA'
		local nonce = tonumber(table.remove(ARGV)) local answer = (function() %s
		end)()
		local is_list = type(answer) == 'table'
		if is_list and answer.err then return answer end
		local words = {is_list and 1 or 0}
		for _, value in ipairs(is_list and answer or {answer or false}) do
		if type(value) == 'string' then
		words[#words + 1] = #value
		for at = 1, #value, 4 do
		local a, b, c, d = string.byte(value, at, at + 3)
		words[#words + 1] = ((a * 256 + (b or 0)) * 256 + (c or 0)) * 256 + (d or 0)
		end
		elseif value then
		words[#words + 1] = -1
		words[#words + 1] = value
		else
		words[#words + 1] = -2
		end
		end
		words[#words + 1] = nonce
		return words
		LUA;

	/** The wrapped script takes a nonce as its last argument. */
	public static function around(string $script): string
	{
		return sprintf(self::SCRIPT, $script);
	}

	/** Lua's numbers hold 15 digits exactly. */
	public static function nonce(): int
	{
		return random_int(100_000_000_000_000, 999_999_999_999_999);
	}

	/** Returns what the script has returned, or null if the reply is cut off or belongs to another command. */
	public static function open(#[\SensitiveParameter] mixed $reply, int $nonce): mixed
	{
		if (!is_array($reply) || array_pop($reply) !== $nonce) {
			return null;
		}
		$values = [];
		for ($at = 1; $at < count($reply);) {
			$head = $reply[$at++];
			if ($head === self::NUMBER) {
				$values[] = $reply[$at++];
			} elseif ($head === self::NOTHING) {
				$values[] = null;
			} else {
				$fours = array_slice($reply, $at, intdiv($head + 3, 4));
				$values[] = substr(pack('N*', ...$fours), 0, $head);
				$at += count($fours);
			}
		}
		return $reply[0] === 1 ? $values : $values[0];
	}
}
