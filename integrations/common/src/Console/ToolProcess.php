<?php

declare(strict_types=1);

namespace RedisLock\Common\Console;

use Composer\InstalledVersions;
use ReflectionClass;
use RuntimeException;

/**
 * Runs the command-line tool for a console command.
 *
 * @internal
 */
final class ToolProcess
{
	/** Exit statuses: that of a console for bad usage, and EX_CONFIG of sysexits.h. */
	private const INVALID = 2;
	private const BAD_CONFIGURATION = 78;

	private const CONSOLE_OPTIONS = '/^(-[nqe]|-v{1,3}|--(no-interaction|(no-)?ansi|quiet|silent|no-debug|profile)'
		. '|--(env|verbose)(=.*)?)$/';

	private const SHELL_INPUT = 'Symfony\Component\Console\Input\ArgvInput';

	/** @param list<string> $command */
	private function __construct(private readonly array $command)
	{
	}

	/** @throws RuntimeException if the tool cannot run here. Its code is the exit status for the command */
	public static function find(): self
	{
		if (!function_exists('proc_open') || !function_exists('getenv')) {
			throw new RuntimeException(
				'The command-line tool needs proc_open and getenv: remove them from disable_functions, '
					. 'or run vendor/bin/redislock',
				self::BAD_CONFIGURATION,
			);
		}
		// Without Composer's record, this is a clone of redislock, whose root holds the CLI.
		$folder = InstalledVersions::isInstalled('redislock/cli')
			? InstalledVersions::getInstallPath('redislock/cli')
			: dirname(__DIR__, 4);
		$program = "$folder/bin/redislock";
		if (is_file($program)) {
			// This keeps PHP's start-up warnings out of the output. The CLI reports later errors on stderr itself.
			return new self([PHP_BINARY, '-d', 'display_errors=0', $program]);
		}
		throw new RuntimeException(
			'The command-line tool "redislock" is missing. Run: composer require redislock/cli',
			self::INVALID,
		);
	}

	/**
	 * @param array<string> $arguments
	 * @param array<string, string> $environment added to that of this process
	 * @return int the exit status of the tool
	 */
	public function run(array $arguments, #[\SensitiveParameter] array $environment): int
	{
		[$arguments, $isQuiet] = self::withoutConsoleOptions(array_values($arguments));
		$command = [...$this->command, ...$arguments];
		// The tool inherits the standard streams. Given STDOUT, PHP would move the file's position back to where it was
		// when PHP started, and the tool would overwrite what other processes have written since.
		// @phpstan-ignore argument.type (PHP also takes a list)
		$process = proc_open($command, $isQuiet ? [1 => ['null']] : [], $pipes, null, self::variables($environment));
		// Ctrl-C is meant for the tool, which may have a terminal to restore. It would inherit this if it came before.
		if (function_exists('pcntl_signal')) {
			pcntl_signal(SIGINT, SIG_IGN);
		}
		return $process === false ? self::INVALID : proc_close($process);
	}

	/**
	 * Once a deployment has deleted its release, the console cannot load the classes that it needs to shut down, and
	 * would report a failure. Code that calls the command passes another kind of input, and must get control back.
	 */
	public static function exitIfReleaseIsGone(object $input, int $status): void
	{
		clearstatcache();
		if ($input::class === self::SHELL_INPUT && !is_file((string) (new ReflectionClass($input))->getFileName())) {
			exit($status);
		}
	}

	/** Returns the help text of a command, or an empty string if the tool cannot give it. */
	public static function help(string $name): string
	{
		try {
			[$status, $text] = self::find()->capture(['help', $name]);
		} catch (RuntimeException) {
			return '';
		}
		return $status === 0 ? rtrim($text) : '';
	}

	/**
	 * Runs a command with --json, and hides its notes and errors.
	 *
	 * @param list<string> $arguments
	 * @param array<string, string> $environment added to that of this process
	 * @return list<array<string, mixed>> the lines of its output
	 */
	public function records(array $arguments, #[\SensitiveParameter] array $environment): array
	{
		[$arguments] = self::withoutConsoleOptions($arguments);
		array_splice($arguments, 1, 0, '--json');
		[, $output] = $this->capture($arguments, self::variables($environment));
		$records = array_map(static fn (string $line): mixed => json_decode($line, true), explode("\n", $output));
		return array_values(array_filter($records, is_array(...)));
	}

	/**
	 * @param list<string> $arguments
	 * @param list<string>|null $variables null: those of this process
	 * @return array{int, string} the exit status and the standard output
	 */
	private function capture(array $arguments, #[\SensitiveParameter] ?array $variables = null): array
	{
		$streams = [1 => ['pipe', 'w'], 2 => ['null']];
		// @phpstan-ignore argument.type (PHP also takes a list)
		$process = proc_open([...$this->command, ...$arguments], $streams, $pipes, null, $variables);
		if ($process === false) {
			return [self::INVALID, ''];
		}
		$output = (string) stream_get_contents($pipes[1]);
		return [proc_close($process), $output];
	}

	/**
	 * @param array<string, string> $environment
	 * @return list<string>
	 */
	private static function variables(#[\SensitiveParameter] array $environment): array
	{
		// Pass the variables as a list. If they are keyed by name, proc_open() drops empty values, such as an empty
		// prefix.
		$variables = [];
		// The command of `run` inherits the variables. This tells its extension that they need not agree with php.ini.
		// It lists them, because a prefix from the application's settings may have characters that a variable may not.
		$environment += ['REDISLOCK_CONSOLE' => implode(',', array_keys($environment))];
		foreach ($environment + getenv() as $name => $value) {
			$variables[] = "$name=$value";
		}
		return $variables;
	}

	/**
	 * Removes the options that belong to Artisan or bin/console. The words after `run` are kept, because they may
	 * belong to the command that it starts.
	 *
	 * @param list<string> $words
	 * @return array{list<string>, bool} those for the tool, and whether the console is to be quiet
	 */
	private static function withoutConsoleOptions(array $words): array
	{
		$own = [];
		$options = [];
		while ($words !== [] && $words[0] !== '--' && $own !== ['run']) {
			$word = array_shift($words);
			// For ls and top, -n is a number.
			$isCount = $word === '-n' && in_array($own[0] ?? null, ['ls', 'top'], true);
			if ($isCount || preg_match(self::CONSOLE_OPTIONS, $word) !== 1) {
				// The value of an option may look like one.
				array_push($own, $word, ...in_array($word, ['-p', '--prefix'], true) ? array_splice($words, 0, 1) : []);
			} elseif (in_array($word, ['-e', '--env'], true)) {
				array_shift($words);
			} else {
				$options[] = $word;
			}
		}
		$has = static fn (string $pattern): bool => preg_grep($pattern, $options) !== [];
		if ($own !== [] && $own !== ['run'] && $has('/ansi$/') && preg_grep('/^--color/', $own) === []) {
			$own[] = $has('/^--no-ansi$/') ? '--color=never' : '--color=always';
		}
		if (($own[0] ?? null) === 'doctor' && $has('/^(-v|--verbose)/')) {
			$own[] = '--verbose';
		}
		return [[...$own, ...$words], $has('/^(-q|--quiet|--silent)$/')];
	}
}
