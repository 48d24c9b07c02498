<?php

declare(strict_types=1);

namespace RedisLock\Common\Console;

use FilesystemIterator;
use RecursiveCallbackFilterIterator;
use RecursiveDirectoryIterator;
use RecursiveIteratorIterator;
use SplFileInfo;

/**
 * Reads an application's code for `doctor`, because a job can use the fence table without any setting.
 *
 * @internal
 */
final class Sources
{
	/** @return string the PHP files that mention redislock, without their comments */
	public static function of(string $project): string
	{
		$composer = is_file("$project/composer.json") ? (string) file_get_contents("$project/composer.json") : '';
		$namespaces = array_values(json_decode($composer, true)['autoload']['psr-4'] ?? []);
		$folders = array_merge(['app', 'src', 'routes'], ...array_map(static fn ($one) => (array) $one, $namespaces));
		$isOwn = static fn (SplFileInfo $file): bool => $file->isReadable()
			&& preg_match('/^(\..*|vendor|node_modules|tests?)$/i', $file->getFilename()) !== 1;
		$code = [];
		foreach (array_filter(substr_replace($folders, "$project/", 0, 0), is_dir(...)) as $folder) {
			$tree = new RecursiveDirectoryIterator((string) realpath($folder), FilesystemIterator::SKIP_DOTS);
			foreach (new RecursiveIteratorIterator(new RecursiveCallbackFilterIterator($tree, $isOwn)) as $file) {
				if ($file->getExtension() === 'php' && str_contains((string) file_get_contents("$file"), 'RedisLock')) {
					$code["$file"] = php_strip_whitespace("$file");
				}
			}
		}
		return implode("\n", $code);
	}
}
