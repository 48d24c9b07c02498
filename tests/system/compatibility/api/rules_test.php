<?php
/* The rules report each kind of break, and accept what is only added. */
declare(strict_types=1);

require __DIR__ . '/../versions.inc';
require __DIR__ . '/classes.inc';
require __DIR__ . '/manual.inc';
require __DIR__ . '/rules.inc';

function surface_of(string $code): array
{
	static $count = 0;
	$namespace = 'Sample' . ++$count;
	eval("namespace $namespace; $code");
	return json_decode(str_replace("$namespace\\\\", '', json_encode(describe_class("$namespace\\A"))), true);
}

$class = 'final class A extends \stdClass { const C = 1; public int $p; function f(?int $a = 1): ?bool {} }';
$open = 'class A { function f(int $a) {} }';
$interface = 'interface A { function f(int $a): ?bool; }';
$cases = [
	[$class, 'f(', 'g(', 'A::f(): is gone'],
	[$class, 'function', 'private function', 'A::f(): is gone'],
	[$class, 'function', 'static function', 'A::f(): was not static, is static'],
	[$class, '$a', '$b', 'A::f(): parameter $a became $b'],
	[$class, '?int $a = 1', '', 'A::f(): parameter $a is gone'],
	[$class, '?int', 'int', 'A::f(): parameter $a was ?int, is int'],
	[$class, '$a = 1', '$a', 'A::f(): parameter $a changed its default'],
	[$class, '?bool', 'int', 'A::f(): returned ?bool, returns int'],
	[$class, 'C = 1', 'C = 2', 'A::C: was 1, is 2'],
	[$class, 'public', 'readonly', 'A::$p: was int, is readonly int'],
	[$class, 'extends \stdClass', '', 'A is a stdClass: is gone'],
	[$class, 'const', 'function __construct($a) {} const', 'new A without arguments: is gone'],
	[$class, 'function f(?int $a', '/** @internal */ function f(?int $b', 'A::f(): parameter $a became $b'],
	["final $open", '$a', '$a, $b', 'A::f(): has the new parameter $b'],
	[$open, '$a', '$a, $b = 1', 'A::f(): has the new parameter $b'],
	[$open, 'function', 'protected function', 'A::f(): is gone'],
	[$open, 'function', 'final function', 'A::f(): can no longer be overridden as before'],
	['class A {}', 'class', 'final class', 'the contract for subtypes of A: is gone'],
	[$interface, '}', 'function g(); }', 'the contract for subtypes of A: was [f], is [f g]'],
	[$interface, '$a', '$a, $b = 1', 'A::f(): has the new parameter $b'],
	[$interface, '(int', '(?int', 'A::f(): parameter $a was int, is ?int'],
	[$interface, '?bool', 'bool', 'A::f(): returned ?bool, returns bool'],
	[$class, '$a = 1', '$a = 1, $b = 2', null],
	['final class A { function f(int $a) {} }', 'int', 'object', 'A::f(): parameter $a was int, is object'],
	['final class A { function f(\PDO|\Closure $a) {} }', '\PDO|\Closure', 'object', null],
	[$class, '?int', 'int|string|null', null],
	[$class, '?bool', 'bool', null],
	[$class, 'const', 'function g() {} const', null],
	["/** @internal */ $class", 'f(', 'g(', null],
];
foreach ($cases as [$code, $from, $to, $expected]) {
	$changed = str_replace($from, $to, $code);
	same((array) $expected, breaks(surface_of($code), surface_of($changed)), $changed);
}

// Only what the manual shows can break.
$manual = new Manual("Store. Call `new A()`, `f(1)` and `B`.\n```php\nuse RedisLock\\C;\nuse Other\\D;\n```");
$internal = "/**\n * @internal\n */";
$classes = [['A', '', true], ['B', $internal, false], ['C', $internal, true], ['D', '', false], ['Store', '', false]];
foreach ($classes as [$name, $source, $isShown]) {
	same($isShown, $manual->showsClass("RedisLock\\$name", $source), "the class $name");
}
$shown = $manual->narrow('A', surface_of('final class A { const F = 1; function f() {} function g() {} }'));
same(['A::f(): is gone'], breaks($shown, surface_of('final class A {}')), 'a documented member');
finish();
