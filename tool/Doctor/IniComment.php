<?php

declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Support\Text;

/**
 * Finds a "#" comment after a value in php.ini. Only ";" starts a comment there, so PHP adds the text to the value.
 *
 * @internal
 */
final class IniComment
{
	public const REMEDY = 'Start the comment with ";" instead of "#".';

	/**
	 * Matches a "#" that is outside quotes and is set apart from the text before or after it. A "#" inside a word, as
	 * in shop#1:, is deliberate.
	 */
	private const COMMENT = <<<'REGEX'
		~^(?: "(?:\\.|[^"\\])*+" | '[^']*+' | [^"';] )*? (?: (?<=[\s"'])\# | \#\h++[^\s;] )~x
		REGEX;

	/** @param string $written what the line has after its "=" and any spaces */
	public static function isIn(string $written): bool
	{
		return preg_match(self::COMMENT, $written) === 1;
	}

	/** @return iterable<Finding> */
	public static function findings(string $where, string $name, string $written): iterable
	{
		$value = get_cfg_var($name);
		// A later line may have replaced the value.
		if (!is_string($value) || !str_contains($value, '#') || !self::isIn($written)) {
			return;
		}
		$what = "$where: PHP reads the \"#\" comment as part of $name";
		if ($name === 'redislock.prefix') {
			yield Finding::warning(
				'ini-comment',
				null,
				"$what, so the prefix is \"" . Text::printable($value) . '". A process whose prefix does not have this '
					. 'comment can acquire the same locks at the same time',
				self::REMEDY . ' This changes the prefix, so first stop the processes that use the old prefix. To keep '
					. 'the prefix, put all of it in double quotes.',
			);
		} elseif (preg_match('~^\d+\s*#~', $value) === 1) {
			// PHP reads a switch up to the end of its number.
			yield Finding::hint('ini-comment', null, "$what, although it does no harm after a number", self::REMEDY);
		} else {
			$effect = $name === 'redislock.servers' ? 'makes the DSN invalid' : 'turns the setting off';
			yield Finding::warning('ini-comment', null, "$what, which $effect", self::REMEDY);
		}
	}
}
