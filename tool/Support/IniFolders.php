<?php

declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** PHP's own list of its ini files leaves out those that it has failed to read or parse. */
final class IniFolders
{
	/** @return list<string> the files that PHP looks at after php.ini */
	public static function files(): array
	{
		$files = [];
		foreach (explode(PATH_SEPARATOR, (string) getenv('PHP_INI_SCAN_DIR')) as $folder) {
			$folder = $folder ?: PHP_CONFIG_FILE_SCAN_DIR;
			if ($folder !== '') {
				array_push($files, ...(glob("$folder/*.ini") ?: []));
			}
		}
		return $files;
	}
}
