<?php

declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** PHP's own list of its ini files leaves out those that it has failed to read or parse. */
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
		// With open_basedir, every file outside it looks unreadable, although PHP has read it at its start.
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
		// A file that is not in the list comes from `php -c`, which makes PHP look nowhere else.
		return array_slice($paths, 0, (int) array_search(realpath($loaded), array_map(realpath(...), $paths), true));
	}

	/** @return string|null the path if it cannot be read, or else a folder above it that cannot be entered */
	private static function barrier(string $path): ?string
	{
		if (file_exists($path) || is_link($path)) {
			return is_readable($path) ? null : $path;
		}
		$folder = dirname($path);
		// A folder that can be entered but not listed hides nothing from PHP.
		return $folder === $path || is_executable($folder) ? null : self::barrier($folder);
	}
}
