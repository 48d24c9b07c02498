<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use JsonException;

/**
 * Reads JSON without building its arrays. A column can hold a visitor's text, and json_decode() needs 200 bytes for
 * each bracket.
 *
 * @internal
 */
final class JsonText
{
	private const SPACE = " \t\r\n";

	/** As for json_decode(). */
	private const MAX_DEPTH = 512;

	private int $offset = 0;

	/** @var array<string> the digests of the outermost object's members */
	private array $members = [];

	private function __construct(private readonly string $text)
	{
	}

	public static function mayBeNested(string $text): bool
	{
		return strspn($text, '[{', strspn($text, self::SPACE), 1) === 1;
	}

	/**
	 * Two texts have the same digest if they only differ in their spaces, escapes, order of keys or form of numbers.
	 *
	 * @return string|null null if the text is no JSON
	 */
	public static function digest(string $text): ?string
	{
		return (new self($text))->read();
	}

	/** @return array<mixed> the keys of an object, as keys. Empty for any other text */
	public static function keys(string $text): array
	{
		$json = new self($text);
		return $json->read() === null ? [] : $json->members;
	}

	/** A JSON column may write 1.0 as 1. */
	public static function plainNumber(mixed $value): mixed
	{
		return is_float($value) && abs($value) < 2 ** 53 && $value === floor($value) ? (int) $value : $value;
	}

	private function read(): ?string
	{
		try {
			$digest = $this->value(0);
			return $this->peek() === '' ? $digest : null;
		} catch (JsonException) {
			return null;
		}
	}

	private function value(int $depth): string
	{
		if ($depth >= self::MAX_DEPTH) {
			throw new JsonException();
		}
		if ($this->skip('[')) {
			return $this->skip(']') ? '[]' : $this->items($depth);
		}
		if ($this->skip('{')) {
			// PHP writes an empty object back as an empty array.
			return $this->skip('}') ? '[]' : $this->object($depth);
		}
		return serialize(self::plainNumber($this->scalar()));
	}

	private function items(int $depth): string
	{
		$hash = hash_init('sha256');
		do {
			hash_update($hash, $this->value($depth + 1));
		} while ($this->skip(','));
		return $this->skip(']') ? '[' . hash_final($hash, true) : throw new JsonException();
	}

	private function object(int $depth): string
	{
		$members = [];
		do {
			$key = $this->scalar();
			if (!is_string($key) || !$this->skip(':')) {
				throw new JsonException();
			}
			$members[$key] = $this->value($depth + 1);
		} while ($this->skip(','));
		ksort($members, SORT_STRING);
		if ($depth === 0) {
			$this->members = $members;
		}
		return $this->skip('}') ? '{' . hash('sha256', serialize($members), true) : throw new JsonException();
	}

	private function scalar(): mixed
	{
		$isString = $this->peek() === '"';
		$start = $this->offset;
		if ($isString) {
			$end = $start - 1;
			do {
				// Step over the opening quote, or over a backslash and the character that it escapes.
				$end += 2 + strcspn($this->text, '"\\', $end + 2);
			} while (($this->text[$end] ?? '') === '\\');
			$this->offset = $end + 1;
		} else {
			$this->offset += strcspn($this->text, self::SPACE . ',:[]{}', $start);
		}
		return json_decode(substr($this->text, $start, $this->offset - $start), flags: JSON_THROW_ON_ERROR);
	}

	/** @phpstan-impure */
	private function skip(string $character): bool
	{
		$isNext = $this->peek() === $character;
		$this->offset += (int) $isNext;
		return $isNext;
	}

	/** @phpstan-impure */
	private function peek(): string
	{
		$this->offset += strspn($this->text, self::SPACE, $this->offset);
		return $this->text[$this->offset] ?? '';
	}
}
