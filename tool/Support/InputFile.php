<?php

declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** The contents of a file that an option such as --servers-file names. */
final class InputFile
{
	private const MAX_LENGTH = 1024 * 1024;

	private function __construct(private readonly string $option, #[\SensitiveParameter] public readonly string $bytes)
	{
	}

	/** @throws UsageError */
	public static function read(string $option, string $file): self
	{
		if ($file === '') {
			throw new UsageError("$option: the name of the file is empty");
		}
		$problem = null;
		// Catch the notice, because PHP returns "" for a folder, and only the notice gives the cause.
		set_error_handler(function (int $level, string $text) use (&$problem): bool {
			$problem = preg_replace('/^.*(: |errno=\d+ )/s', '', $text);
			return true;
		});
		try {
			$bytes = (string) file_get_contents(self::path($file), length: self::MAX_LENGTH + 1);
		} finally {
			restore_error_handler();
		}
		if ($problem !== null) {
			throw new UsageError("$option: cannot read " . Text::printable($file) . ": $problem");
		}
		if (strlen($bytes) > self::MAX_LENGTH) {
			throw new UsageError("$option: the file is longer than 1 MiB. Check that you have named the right file");
		}
		return new self($option, $bytes);
	}

	/**
	 * Returns the text without a byte order mark, comment lines and surrounding blanks.
	 *
	 * @throws UsageError
	 */
	public function text(): string
	{
		if (str_contains($this->bytes, "\0")) {
			throw new UsageError("$this->option: the file contains a NUL byte. Save it as UTF-8, not UTF-16");
		}
		return trim((string) preg_replace(['/^\xEF\xBB\xBF/', '/(*ANYCRLF)^\h*+#.*+/m'], '', $this->bytes));
	}

	/**
	 * Returns a path with which PHP can open the file. PHP resolves symbolic links itself, which fails for the
	 * descriptor of a pipe, as in <(…), or of a deleted file, as in a here-document. These are read through php://fd.
	 * Any other file is opened anew, so that its descriptor keeps its position for the next reader.
	 */
	private static function path(string $file): string
	{
		$isDescriptor = preg_match('~^/(?:dev/stdin|(?:dev|proc/self)/fd/(\d+))$~D', $file, $match) === 1;
		return match (true) {
			$file === '-' => 'php://stdin',
			$isDescriptor && @realpath($file) === false => 'php://fd/' . ($match[1] ?? 0),
			default => $file,
		};
	}
}
