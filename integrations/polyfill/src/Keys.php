<?php
declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * The keys of one lock, as the extension names them. All of them are in the same hash slot.
 *
 * @internal
 */
final class Keys
{
	private const MARK = '}:redislock:';

	private function __construct(public readonly string $lock)
	{
	}

	public static function of(string $prefix, string $name): self
	{
		$length = strlen($name);
		$length >= 1 && $length <= \RedisLock::MAX_NAME_LENGTH || Check::refuse('name', "must have 1 to 1024 bytes, $length given");
		!str_contains($prefix . $name, self::MARK)
			|| Check::refuse('name', 'must not contain "' . self::MARK . '" after the prefix is put before it');
		return new self($prefix . $name);
	}

	/** @param string $kind fence, wake, wait, attach, holders, queue or deadlines */
	public function beside(string $kind): string
	{
		// The hash tag of a cluster: between the first "{" and the next "}", if there is anything.
		return preg_match('/^[^{]*\{([^}]+)}/s', $this->lock, $tag) === 1
			? '{' . $tag[1] . self::MARK . "$kind:$this->lock"
			: '{' . $this->lock . self::MARK . $kind;
	}

	/** In the order in which the scripts want them. @return list<string> */
	public function all(bool $permits): array
	{
		$kinds = ['fence', 'wake', 'wait', ...($permits ? ['holders', 'queue', 'deadlines'] : [])];
		return [$this->lock, ...array_map($this->beside(...), $kinds)];
	}
}
