<?php
declare(strict_types=1);

namespace RedisLock\Tool\Redis;

/** The names of the keys of a lock, as docs/internals/keys.md describes them. */
final class Keys
{
	private const MARK = '}:redislock:';

	public function __construct(public readonly string $prefix)
	{
	}

	public function lock(string $name): string
	{
		return $this->prefix . $name;
	}

	/** @param string $kind such as fence, wait, wake or holders */
	public function beside(string $name, string $kind): string
	{
		return \RedisLock\Internal::keys($this->prefix, $name)[$kind];
	}

	/** Where a node of a quorum remembers whether it is in service. */
	public function node(): string
	{
		return '{' . $this->prefix . self::MARK . 'node';
	}

	/** The name of the lock that has this key; null: it is the key of no lock. */
	public function name(string $key): ?string
	{
		$name = substr($key, strlen($this->prefix));
		return str_starts_with($key, $this->prefix) && $name !== '' && strlen($name) <= \RedisLock::MAX_NAME_LENGTH && !str_contains($key, self::MARK)
			? $name
			: null;
	}

	/**
	 * The name under which a search lists this key, or null. Symfony's flag for parked messages is stored as a lock, but
	 * blocks nothing, so only a pattern that spells out a part of its name finds it.
	 */
	public function listedName(string $key, string $pattern): ?string
	{
		$name = $this->name($key);
		$isFlag = preg_match('/^redislock:parked:[0-9a-f]{32}$/D', $name ?? '') === 1;
		return $isFlag && preg_match('/redislock|parked/', $pattern) !== 1 ? null : $name;
	}

	/** A pattern of SCAN for lock keys. @param string $pattern as SCAN has it, for the name */
	public function match(string $pattern): string
	{
		// A letter needs no escape, so a single backslash before one shows a class name, as in App\Jobs\*.
		$isClass = preg_match('/\\\\[A-Za-z\x80-\xff]/', $pattern) === 1 && !str_contains($pattern, '\\\\');
		return self::literal($this->prefix) . ($isClass ? addcslashes($pattern, '\\') : $pattern);
	}

	/** A pattern of SCAN for the fence keys of names without a hash tag of their own. */
	public function matchFences(): string
	{
		return '{*' . self::MARK . 'fence*';
	}

	/** The name of the lock whose fence this key is, null if it is none of this prefix. */
	public function nameOfFence(string $key): ?string
	{
		$at = strpos($key, self::MARK . 'fence');
		if ($at === false) {
			return null;
		}
		$rest = substr($key, $at + strlen(self::MARK . 'fence'));
		$lock = $rest === '' ? substr($key, 1, $at - 1) : substr($rest, 1);
		$name = $this->name($lock);
		return $name !== null && $this->beside($name, 'fence') === $key ? $name : null;
	}

	/** The prefix in a key pattern of an ACL, which cannot contain white space, and is pasted without quotes. */
	public function prefixInAcl(): string
	{
		return preg_replace('/[\x00-\x20\x7f"\']/', '?', self::literal($this->prefix));
	}

	/** Text as it is written in a pattern, for SCAN and for ACL. */
	public static function literal(string $text): string
	{
		return preg_replace('/[*?[\]\\\\^]/', '\\\\$0', $text);
	}
}
