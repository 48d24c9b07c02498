<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/**
 * PHP code that declares a class which the extension has. While the extension is loaded such a file cannot be loaded, and
 * where the extension is not loaded the other class is taken for a lock.
 */
final class ClassCheck implements Check
{
	private const MOST_FILES = 200000;

	public function title(): string
	{
		return 'no PHP class conflicts with the extension';
	}

	public function findings(Patient $patient): iterable
	{
		$names = array_map(strtolower(...), (new \ReflectionExtension('redislock'))->getClassNames());
		foreach ($patient->paths as $path) {
			$files = 0;
			foreach ($this->files($path) as $file) {
				if (++$files > self::MOST_FILES) {
					yield Finding::hint(
						'class-search-ended',
						null,
						"$path has more than " . self::MOST_FILES . ' PHP files, so the rest were not checked for '
							. 'conflicting classes',
						'Use --path to check a smaller folder.',
					);
					break;
				}
				$code = @file_get_contents($file);
				$classes = $code === false ? null : $this->declared($code);
				if ($classes === null) {
					yield new Finding(
						'not-checked',
						Severity::Unknown,
						null,
						"$file could not be read",
						"Check the file's permissions, and make sure that highlight_string() is not listed in "
							. "disable_functions.",
					);
				}
				foreach (array_intersect($classes ?? [], $names) as $class) {
					yield Finding::problem(
						'class-in-the-way',
						null,
						"$file declares $class, which the extension also declares. Loading this file will cause a "
							. "fatal error",
						'Rename the class, move it to another namespace, or remove its package. If it is a fallback '
							. 'for the extension, load it only when the extension is missing.',
					);
				}
			}
		}
	}

	/** @return \Generator<string> */
	private function files(string $path): \Generator
	{
		$folders = new \RecursiveCallbackFilterIterator(
			new \RecursiveDirectoryIterator(
				$path,
				\FilesystemIterator::SKIP_DOTS | \FilesystemIterator::CURRENT_AS_PATHNAME,
			),
			// Links to folders are not followed: they may lead round in a circle. Stubs are never loaded, and the polyfill only
			// where the extension is not.
			fn (string $file): bool => !is_link($file) && !in_array(basename($file), ['.git', 'node_modules'], true)
				&& !$this->isPolyfill($file),
		);
		foreach (new \RecursiveIteratorIterator($folders, \RecursiveIteratorIterator::LEAVES_ONLY, \RecursiveIteratorIterator::CATCH_GET_CHILD) as $file) {
			if (preg_match('/(?<!\.stub)\.(php|inc|phtml)$/i', $file) && is_file($file)) {
				yield $file;
			}
		}
	}

	private function isPolyfill(string $folder): bool
	{
		$package = "$folder/composer.json";
		return is_file($package) && (json_decode((string) file_get_contents($package), true)['name'] ?? null) === 'redislock/polyfill';
	}

	/** @return list<string>|null the classes that may conflict, lower case, with their namespaces; null: unknown */
	private function declared(string $source): ?array
	{
		if (stripos($source, 'redislock') === false) {
			return [];
		}
		// The highlighter is PHP's own lexer, and needs no extension. Strings, comments and HTML get other colours.
		ini_set('highlight.keyword', 'code');
		ini_set('highlight.default', 'code');
		$spans = function_exists('highlight_string') ? explode('color: code">', highlight_string($source, true)) : null;
		$code = implode(' ', array_map(fn (string $span): string => explode('</span>', $span, 2)[0], array_slice($spans ?? [], 1)));
		$code = strtr($code, ['&nbsp;' => ' ', '<br />' => ' ']);
		$pattern = '/(?<![$\w])(?:namespace(?:\s++([\w\\\\]++)\s*+[;{]|\s*+\{)|(?:class|interface|trait|enum)\s++(\w++))/i';
		if ($spans === null || preg_match_all($pattern, $code, $found, PREG_SET_ORDER) === false) {
			return null;
		}
		$classes = [];
		$space = '';
		foreach ($found as $one) {
			if (isset($one[2])) {
				$classes[] = strtolower($space . $one[2]);
			} else {
				$space = isset($one[1]) ? "$one[1]\\" : '';
			}
		}
		return array_values(array_unique($classes));
	}
}
