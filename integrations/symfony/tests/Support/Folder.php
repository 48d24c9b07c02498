<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Support;

use RedisLock\Tests\Support\Environment;

/** Temporary folders, deleted when the run ends. */
final class Folder
{
	public static function make(string $name): string
	{
		$folder = Environment::folder() . "/$name-" . bin2hex(random_bytes(4));
		mkdir($folder, 0700);
		return $folder;
	}
}
