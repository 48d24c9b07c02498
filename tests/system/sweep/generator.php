<?php

/* Makes a program from a seed. The program returns a function from an input to a job. */

declare(strict_types=1);

namespace Sweep;

require __DIR__ . '/grammar.php';

// What OPcache is to know about must be in the program's own file.
const PROGRAM = <<<'PHP'
	<?php
	namespace Program#;
	use Sweep\{Base, Box, Cursor, Keys, Stop};
	function none(): void { Box::$turn++; }
	function flip() { return ++Box::$turn % 3 === 0; }
	final class Job extends Base {
		public $hooked <hooks>
		private function int(): int { return Box::$turn; }
		private function nil() { Box::$turn++; }
		private function yes() { Box::$turn++; return true; }
		private function fail(): never { throw new \DomainException(); }
		function none(): void { Box::$turn++; }
		function obj(): self { return clone $this; }
		static function str(): string { return 's' . Box::$turn; }
		function run(self $o, ?self $n, string $s, array $l, bool $c, int $k)<type> {
			<statement> <statement> <statement> return <value>;
		}
	}
	$o = new Job();
	return static fn (int $k) => static function () use ($o, $k) {
		Box::$turn = $k;
		(clone $o)->run(clone $o, $k > 1 ? clone $o : null, "s$k", ["x$k", "y$k"], $k % 2 === 1, $k);
	};

	PHP;

function runs_in_fiber(int $seed): bool
{
	return $seed % 2 === 1;
}

function expand(string $text, int $depth): string
{
	return preg_replace_callback('/<(\w+)>/', function (array $match) use ($depth): string {
		$rule = $match[1];
		$nests = isset(NESTED[$rule]);
		$choices = $nests && mt_rand(0, 4) < $depth ? NESTED[$rule] : SIMPLE[$rule];
		return expand($choices[array_rand($choices)], $depth - (int) $nests) . ($rule === 'statement' ? "\n" : '');
	}, str_replace('#', (string) mt_rand(), $text));
}

function generate(int $seed): string
{
	mt_srand($seed);
	return str_replace('IN_FIBER', var_export(runs_in_fiber($seed), true), expand(PROGRAM, 3 + $seed % 3));
}
