<?php

declare(strict_types=1);

namespace RedisLock\Tests\Support;

use RuntimeException;

/**
 * Commands that start another PHP with the extensions of this one. They come from a php.ini, so they also reach the
 * processes which that PHP starts. It has no debugger, and it is killed when this process ends.
 */
final class Php
{
	/** @return list<string> */
	public static function command(): array
	{
		return self::commandWith(self::extensions());
	}

	/** @return list<string> */
	public static function without(string ...$extensions): array
	{
		$files = self::extensions();
		foreach (array_filter($extensions, extension_loaded(...)) as $name) {
			$files = array_diff($files, [self::fileOf($name)]);
		}
		return self::commandWith($files);
	}

	/** @return list<string> a PHP with that build of redislock instead of ours */
	public static function withBuildIn(string $folder): array
	{
		return self::commandWith(array_replace(self::extensions(), ['redislock' => "$folder/redislock.so"]));
	}

	/** @return array<string, string> the variables that give our extensions to a PHP which the tested code starts */
	public static function environment(): array
	{
		return self::environmentWith(self::extensions());
	}

	/** An .ini file that a test puts here only applies to a PHP which the tested code starts. */
	public static function scanFolder(): string
	{
		$folder = Environment::folder() . '/conf.d';
		if (!is_dir($folder)) {
			mkdir($folder);
		}
		return $folder;
	}

	public static function fileOf(string $extension): string
	{
		return self::extensions()[$extension] ?? throw new RuntimeException("$extension is not a shared extension");
	}

	private static function commandWith(array $extensions): array
	{
		$variables = self::environmentWith($extensions);
		$assignments = array_map(static fn (string $name) => "$name=$variables[$name]", array_keys($variables));
		$php = [PHP_BINARY, '-n', '-c', $variables['PHPRC']];
		return ['setpriv', '--pdeathsig', 'KILL', 'env', ...$assignments, ...$php];
	}

	private static function environmentWith(array $extensions): array
	{
		$ini = "display_errors=stderr\nerror_reporting=-1\nmemory_limit=" . ini_get('memory_limit') . "\n";
		foreach ($extensions as $name => $file) {
			$ini .= ($name === 'opcache' ? 'zend_' : '') . "extension=\"$file\"\n";
		}
		// Our scripts let all processes share their compiled code.
		foreach (preg_grep('/^opcache\./', array_keys(ini_get_all())) as $name) {
			if (get_cfg_var($name) !== false) {
				$ini .= "$name=\"" . get_cfg_var($name) . "\"\n";
			}
		}
		$file = Environment::folder() . '/php-' . hash('crc32', $ini) . '.ini';
		if (!is_file($file)) {
			file_put_contents($file, $ini);
		}
		// The machine's own files would load an extension twice, or one that a test must be without.
		return ['PHPRC' => $file, 'PHP_INI_SCAN_DIR' => self::scanFolder()];
	}

	/** @return array<string, string> the files of the shared extensions by name, in the order in which they load */
	private static function extensions(): array
	{
		static $extensions = null;
		if ($extensions === null) {
			// PHP does not tell where it found an extension.
			preg_match_all('~ (/.*/(\w+)\.so)(?: \(deleted\))?$~m', file_get_contents('/proc/self/maps'), $matches);
			$files = array_combine($matches[2], $matches[1]);
			$names = str_replace('zend ', '', array_map(strtolower(...), get_loaded_extensions()));
			$names = array_intersect(array_diff($names, ['xdebug', 'pcov']), array_keys($files));
			$extensions = array_combine($names, array_map(static fn (string $name) => $files[$name], $names));
		}
		return $extensions;
	}
}
