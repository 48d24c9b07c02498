<?php
declare(strict_types=1);

namespace RedisLock\Tool;

use RedisLock\Client;
use RedisLock\Tool\Support\ExitCode;
use RedisLock\Tool\Support\Stop;

/** Lets the tool work with extension 1.0.0, which lacks RedisLock\Internal. Composer can update the tool first. */
final class OldExtension
{
	/** Matches the value of a DSN's timeout option, in the only spelling that 1.0.0 accepts. */
	private const TIMEOUT = '/(?<=[?&]timeout=)[^&,]*/';

	public static function timeout(#[\SensitiveParameter] string $dsns, float $most): float
	{
		preg_match_all(self::TIMEOUT, $dsns, $found);
		return min($most, (float) max(array_map(rawurldecode(...), $found[0]) ?: [ini_get('redislock.timeout')]));
	}

	public static function client(#[\SensitiveParameter] string $dsns, string $prefix, float $timeout): Client
	{
		return new Client(preg_replace(self::TIMEOUT, sprintf('%.3F', $timeout), $dsns), $prefix, timeout: $timeout);
	}

	/**
	 * Runs the tool that was installed with the extension. Other new copies in the PATH pass the call on.
	 *
	 * @param list<string> $arguments
	 */
	public static function delegate(array $arguments): int
	{
		$folders = explode(PATH_SEPARATOR, getenv('REDISLOCK_TOOL_PATH') ?: (string) getenv('PATH'));
		while (($folder = array_shift($folders)) !== null) {
			if ($folder !== '' && str_contains((string) @file_get_contents("$folder/redislock"), __NAMESPACE__)) {
				putenv('REDISLOCK_TOOL_PATH=' . PATH_SEPARATOR . implode(PATH_SEPARATOR, $folders));
				// This PHP has already shown its start-up warnings, and they must not end up in the output.
				$line = ['-d', 'display_errors=0', "$folder/redislock", ...$arguments];
				if (function_exists('pcntl_exec')) {
					pcntl_exec(PHP_BINARY, $line);
				}
				$process = proc_open([PHP_BINARY, ...$line], [STDIN, STDOUT, STDERR], $pipes);
				return $process === false ? ExitCode::OS : proc_close($process);
			}
		}
		$problem = "$arguments[0] requires version 1.1 or newer of the redislock extension, but "
			. phpversion('redislock') . ' is loaded';
		throw new Stop(
			"$problem. Upgrade the extension, or add the redislock command that was installed with it to your PATH",
			ExitCode::CONFIG,
		);
	}
}
