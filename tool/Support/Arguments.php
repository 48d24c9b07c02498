<?php
declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** A command line, parsed by the options that a command has. */
final class Arguments
{
	/** @var array<string, list<string>> by option; "" is the value of one that has none */
	private array $options = [];
	/** @var list<string> */
	private array $words = [];
	/** @var array<string, string> by option, such as "-s" for "servers" */
	private array $spellings = [];

	/**
	 * @param list<string> $line what follows the name of the command
	 * @param list<Option> $known
	 * @param bool $stop options end after the first word: what follows belongs to somebody else. As in flock(1),
	 *     short options can then be combined
	 * @param array<string, string> $alternatives what to write instead of an unknown option
	 */
	public function __construct(
		array $line,
		private readonly array $known,
		bool $stop = false,
		private readonly array $alternatives = [],
	) {
		while ($line !== []) {
			$word = array_shift($line);
			if ($word === '--') {
				array_push($this->words, ...$line);
				break;
			}
			if (str_starts_with($word, '--')) {
				[$name, $value] = explode('=', substr($word, 2), 2) + [1 => null];
				$this->add(
					$this->find($name, false) ?? throw $this->unknown("--$name"),
					"--$name",
					$value,
					$line,
				);
			} elseif (strlen($word) > 1 && $word[0] === '-' && !is_numeric($word)) {
				$this->addShort(substr($word, 1), $line, combine: $stop);
			} else {
				$this->words[] = $word;
				if ($stop && count($this->words) > 1) {
					array_push($this->words, ...$line);
					break;
				}
			}
		}
	}

	public function has(string $name): bool
	{
		return isset($this->options[$name]);
	}

	public function value(string $name): ?string
	{
		return $this->options[$name][0] ?? null;
	}

	/** How the option was written, with its dashes. */
	public function spelling(string $name): ?string
	{
		return $this->spellings[$name] ?? null;
	}

	/** @return list<string> */
	public function all(string $name): array
	{
		return $this->options[$name] ?? [];
	}

	/** @return list<string> */
	public function words(): array
	{
		return $this->words;
	}

	/** The words, which must be so many. @return list<string> */
	public function take(int $least, int $most, string $usage): array
	{
		$count = count($this->words);
		if ($count < $least) {
			throw new UsageError("missing argument. Usage: redislock $usage");
		}
		if ($count > $most) {
			throw new UsageError(
				'unexpected argument "' . Text::printable($this->words[$most]) . "\". Usage: redislock $usage",
			);
		}
		return $this->words;
	}

	public function seconds(string $name, float $default, float $least, float $most): float
	{
		$text = (string) $this->value($name);
		$refusal = "--$name must be from $least to $most seconds, written as a number or with a unit (500ms, 30s, 5m, "
			. "2h or 7d), not \""
			. Text::printable($text) . '"';
		$text = trim($text, Seconds::BLANKS);
		if ($text === '') {
			return $default;
		}
		$seconds = Seconds::of($text);
		// Settings have always taken what PHP calls a number. Here nobody means 1e3 or +5.
		if ($seconds === null || $seconds < $least || $seconds > $most || preg_match('/[e+-]/i', $text)) {
			throw new UsageError($refusal);
		}
		return $seconds;
	}

	public function whole(string $name, int $default, int $least, int $most): int
	{
		$text = $this->value($name);
		if ($text === null) {
			return $default;
		}
		if (!preg_match('/^\d{1,10}$/', $text) || (int) $text < $least || (int) $text > $most) {
			throw new UsageError(
				"--$name must be a whole number from $least to $most, not \"" . Text::printable($text) . '"',
			);
		}
		return (int) $text;
	}

	private function unknown(string $given): UsageError
	{
		$advice = isset($this->alternatives[$given]) ? ". {$this->alternatives[$given]}" : '';
		return new UsageError("unknown option $given$advice");
	}

	private function find(string $name, bool $short): ?Option
	{
		foreach ($this->known as $option) {
			if ($name === ($short ? $option->short : $option->name)) {
				return $option;
			}
		}
		return null;
	}

	/** @param list<string> $line what follows, from which the value may come */
	private function addShort(string $letters, array &$line, bool $combine): void
	{
		$option = $this->find($letters[0], true) ?? throw $this->unknown("-$letters[0]");
		$rest = strlen($letters) > 1 ? substr($letters, 1) : null;
		if ($combine && $option->value === null && $rest !== null && preg_match('/^[a-z]/i', $rest)) {
			$this->add($option, "-$letters[0]", null, $line);
			$this->addShort($rest, $line, $combine);
		} else {
			$this->add($option, "-$letters[0]", $rest, $line);
		}
	}

	/** @param list<string> $line what follows, from which the value may come */
	private function add(Option $option, string $given, ?string $value, array &$line): void
	{
		if ($option->value === null) {
			$value === null || throw new UsageError("$given does not accept a value");
		} elseif ($value === null) {
			$value = array_shift($line) ?? throw new UsageError("$given requires a value: $option->value");
		}
		if (isset($this->options[$option->name]) && !$option->repeat && $option->value !== null) {
			throw new UsageError("$given can only be used once");
		}
		$this->options[$option->name][] = $value ?? '';
		$this->spellings[$option->name] = $given;
	}
}
