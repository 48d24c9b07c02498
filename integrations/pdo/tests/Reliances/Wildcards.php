<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Reliances;

use RecursiveDirectoryIterator;
use RecursiveIteratorIterator;

/**
 * Finds the methods of a framework that a SafePoint table covers without naming them. For the tests of both framework
 * packages. It reads the source as text, because many classes cannot be loaded without optional packages.
 *
 * Only public methods count: a new operation brings one, and a patch release may add any other.
 */
final class Wildcards
{
	public const ADVICE = 'SafePoint lets a lost lock throw inside these new methods. Exclude there each one that an '
		. 'exception could leave half done. Then run this test with TEST_ACCEPT_METHODS=1 to list the rest.';

	/** @var array<string, array{methods: list<string>, traits: list<string>}> by class or trait, with slashes */
	private array $types = [];

	/** @param array<string, string> $table SafePoint::STOPPABLE */
	public function __construct(private readonly array $table, private readonly string $prefix, string ...$folders)
	{
		foreach ($folders as $folder) {
			foreach (new RecursiveIteratorIterator(new RecursiveDirectoryIterator($folder)) as $path => $file) {
				if (str_ends_with($path, '.php') && !preg_match('~/Test(s|ing)?/~', substr($path, strlen($folder)))) {
					$this->read(file_get_contents($path));
				}
			}
		}
	}

	/** @return array<string, true> by "class method"; a trait's method stands under the trait */
	public function covered(): array
	{
		$covered = [];
		foreach (preg_grep('/[*+]/', $this->table) as $classes => $methods) {
			foreach (preg_grep("~^$this->prefix($classes)\\b~", array_keys($this->types)) as $class) {
				foreach ($this->withTraits($class) as $type) {
					foreach (preg_grep("~^($methods)$~", $this->types[$type]['methods'] ?? []) as $method) {
						$covered["$type $method"] = true;
					}
				}
			}
		}
		return $covered;
	}

	/**
	 * @param string $list a file: each class, and its methods on indented lines
	 * @return list<string> the covered methods that it lacks
	 */
	public function missingFrom(string $list): array
	{
		$known = [];
		preg_match_all('/^(\S+)((?:\n\t.*)+)/m', file_get_contents($list), $entries, PREG_SET_ORDER);
		foreach ($entries as [, $class, $methods]) {
			foreach (preg_split('/\s+/', trim($methods)) as $method) {
				$known["$class $method"] = true;
			}
		}
		$missing = array_diff_key($this->covered(), $known);
		if (getenv('TEST_ACCEPT_METHODS')) {
			self::write($list, array_keys($known + $missing));
		}
		return array_keys($missing);
	}

	private static function write(string $list, array $names): void
	{
		sort($names);
		$byClass = [];
		foreach ($names as $name) {
			$byClass[strtok($name, ' ')][] = strtok(' ');
		}
		$text = "# The public methods under a wildcard of SafePoint, in all tested versions. See RelianceTest.\n";
		foreach ($byClass as $class => $methods) {
			$text .= "$class\n\t" . wordwrap(implode(' ', $methods), 116, "\n\t") . "\n";
		}
		file_put_contents($list, $text);
	}

	private function read(string $source): void
	{
		$source = strtr($source, '\\', '/');
		$isType = preg_match('/^namespace (\S+);/m', $source, $namespace)
			&& preg_match('/^(?:(?:abstract|final|readonly) )*(?:class|trait|enum) (\w+)/m', $source, $name);
		if (!$isType) {
			return;
		}
		preg_match_all('/^ {4}(?:final )?public (?:static )?function &?(?!__construct)(\w+)/m', $source, $methods);
		preg_match_all('/^ {4}use ([^;{]+)/m', $source, $uses);
		$traits = [];
		foreach (preg_split('/[\s,]+/', implode(',', $uses[1]), flags: PREG_SPLIT_NO_EMPTY) as $trait) {
			$isImported = preg_match("~^use (?|(\\S+/$trait);|(\\S+) as $trait;)~m", $source, $import);
			$traits[] = $isImported ? $import[1] : ($trait[0] === '/' ? substr($trait, 1) : "$namespace[1]/$trait");
		}
		$this->types["$namespace[1]/$name[1]"] = ['methods' => $methods[1], 'traits' => $traits];
	}

	private function withTraits(string $type): array
	{
		return array_merge([$type], ...array_map($this->withTraits(...), $this->types[$type]['traits'] ?? []));
	}
}
