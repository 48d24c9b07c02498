<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use Dotenv\Dotenv;
use Dotenv\Exception\ExceptionInterface;

/**
 * A .env file, read with the parser that Laravel uses. It only ever appends, so every existing byte stays as it is.
 *
 * @internal
 */
final class EnvFile
{
	private readonly ?string $text;

	public function __construct(private readonly string $path)
	{
		$this->text = is_file($path) && is_readable($path) ? (string) file_get_contents($path) : null;
	}

	/** @return string|null null if the variable is missing, empty or "null" */
	public function get(string $name): ?string
	{
		$value = self::parse((string) $this->text)[$name] ?? '';
		return in_array(strtolower($value), ['', 'null', '(null)'], true) ? null : $value;
	}

	/**
	 * Appends a line, which overrides any earlier one for that variable.
	 *
	 * @return bool false if the file is missing or read-only, or the line would not have that effect
	 */
	public function add(string $name, string $value): bool
	{
		if ($this->text === null || !is_writable($this->path)) {
			return false;
		}
		$break = str_contains($this->text, "\r\n") ? "\r\n" : "\n";
		$line = ($this->text === '' || str_ends_with($this->text, "\n") ? '' : $break) . "$name=$value$break";
		// An unclosed quote would swallow the line.
		return (self::parse($this->text . $line)[$name] ?? null) === $value
			&& file_put_contents($this->path, $line, FILE_APPEND) !== false;
	}

	/** @return array<string, string|null> */
	private static function parse(string $text): array
	{
		try {
			// A byte order mark must not become part of the first name.
			return Dotenv::parse(str_starts_with($text, "\u{FEFF}") ? substr($text, 3) : $text);
		} catch (ExceptionInterface) {
			return [];
		}
	}
}
