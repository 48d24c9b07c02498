<?php

declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** Finds PHP's ini files, including those that PHP has failed to read or parse, and so leaves out of its own list. */
final class IniFolders
{
	/** @return list<string> the files that PHP looks at after php.ini */
	public static function files(): array
	{
		return array_merge(...array_map(fn (string $folder): array => glob("$folder/*.ini") ?: [], self::scanned()));
	}

	/** @return list<string> the files and folders that PHP has skipped, because this user may not open them */
	public static function unreadable(): array
	{
		// Report nothing under open_basedir, where every file outside it looks unreadable, although PHP has read the
		// file at its start.
		if (Host::hidesFiles()) {
			return [];
		}
		$paths = [...self::beforeLoadedFile(), ...self::scanned(), ...self::files()];
		return array_values(array_unique(array_filter(array_map(self::barrier(...), $paths))));
	}

	/** @return list<string> */
	private static function scanned(): array
	{
		$folders = explode(PATH_SEPARATOR, (string) getenv('PHP_INI_SCAN_DIR'));
		$folders = array_map(fn (string $folder): string => $folder ?: PHP_CONFIG_FILE_SCAN_DIR, $folders);
		return array_values(array_filter($folders));
	}

	/** @return list<string> the paths at which PHP has looked for php.ini in vain */
	private static function beforeLoadedFile(): array
	{
		// PHPRC names either a file or folders.
		$given = (string) getenv('PHPRC');
		$paths = is_file($given) ? [$given] : [];
		$folders = [...$paths === [] ? explode(PATH_SEPARATOR, $given) : [], dirname(PHP_BINARY), PHP_CONFIG_FILE_PATH];
		foreach (['php-' . PHP_SAPI . '.ini', 'php.ini'] as $name) {
			foreach (array_filter($folders) as $folder) {
				$paths[] = "$folder/$name";
			}
		}
		$loaded = php_ini_loaded_file();
		if ($loaded === false) {
			return $paths;
		}
		// Return the paths before the loaded file. If that file is not in the list, it comes from `php -c`, and PHP has
		// looked nowhere else.
		return array_slice($paths, 0, (int) array_search(realpath($loaded), array_map(realpath(...), $paths), true));
	}

	/** @return string|null the path if it cannot be read, or else a folder above it that cannot be entered */
	private static function barrier(string $path): ?string
	{
		if (file_exists($path) || is_link($path)) {
			return is_readable($path) ? null : $path;
		}
		$folder = dirname($path);
		// Only test whether the folder can be entered, because PHP can open a file in a folder that it cannot list.
		return $folder === $path || is_executable($folder) ? null : self::barrier($folder);
	}
}
