<?php

declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** The value of an option such as --servers-file. */
final class InputFile
{
	/**
	 * Returns the path by which PHP can read it. PHP follows links by itself, which leads nowhere for the descriptor of
	 * a pipe, as in <(…), or of a deleted file, as in a here-document. Any other file is opened anew, so that its
	 * descriptor keeps its position for the next reader.
	 */
	public static function path(string $file): string
	{
		$isDescriptor = preg_match('~^/(?:dev/stdin|(?:dev|proc/self)/fd/(\d+))$~D', $file, $match) === 1;
		return match (true) {
			$file === '-' => 'php://stdin',
			$isDescriptor && @realpath($file) === false => 'php://fd/' . ($match[1] ?? 0),
			default => $file,
		};
	}
}
