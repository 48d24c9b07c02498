<?php

declare(strict_types=1);

namespace RedisLock\Tests\Docs;

use LogicException;

/** The temporary changes that a reader makes by following the `diff` blocks of a quick start. */
final class Edits
{
	/** @var array<string, string> the original contents, by path */
	private array $originals = [];

	/** The block's first line names the file in a comment. Empty lines separate its changes. */
	public function apply(string $folder, string $diff): void
	{
		[$comment, $changes] = explode("\n", rtrim($diff), 2);
		$path = "$folder/" . substr($comment, strlen('// '));
		$code = (string) file_get_contents($path);
		$this->originals[$path] ??= $code;
		foreach (explode("\n\n", $changes) as $change) {
			$old = preg_replace('/^(\+.*\n|.)/m', '', "$change\n");
			$new = preg_replace('/^(-.*\n|.)/m', '', "$change\n");
			$code = str_replace($old, $new, $code, $count);
			if ($count !== 1) {
				throw new LogicException("$path should contain these lines exactly once:\n$old");
			}
		}
		file_put_contents($path, $code);
	}

	public function undo(): void
	{
		foreach ($this->originals as $path => $code) {
			file_put_contents($path, $code);
		}
		$this->originals = [];
	}
}
