<?php

/*
 * What a program consists of. <name> stands for a rule, and # for a number that makes a name unique.
 *
 * In scope are an object $o, an object or null $n, a string $s, a list $l, a bool $c and an int $k. $a and $b take any
 * value. Stop::$open counts what has begun and must finish.
 */

declare(strict_types=1);

namespace Sweep;

// The choices that remain when the depth is used up. OPcache knows more about some of these calls than about others.
const SIMPLE = [
	'variable' => ['$a', '$b'],
	'call' => [
		'$this->none()', '$this->int()', '$this->obj()', 'self::str()', 'none()', '\mt_srand(1)', '$o->none()',
		'\lcfirst($s)', '$this->nil()', '$this->yes()', '$n?->obj()', 'trim($s)',
	],
	'test' => ['$c', '!$c', 'flip()', '($k === 1)', '($k > 1)', 'isset($a)', '$n'],
	'text' => ['$s', '"a"', 'self::str()', '"x$s"', '\ucfirst($s)', '"$o"', '$this->typed($o->file)'],
	'array' => ['$l', '[$s, $o]', '\array_reverse($l)'],
	'iterable' => ['$l', '$this->items()', 'new \ArrayIterator($l)', '$o', 'new Cursor([\ucfirst($s) => $o])'],
	'yield' => [
		'yield <value>;', 'yield <text> => <value>;', 'yield from <iterable>;', '<statement> yield;',
		'$this->id(<value>, yield <value>, <value>);',
	],
	'value' => ['<variable>', '<call>', '<call>', '<call>', '<text>', 'null', '$k', '$o->p', 'new \stdClass()'],
	'branch' => [
		'<test> ? <value> : <value>', '<value> ?: <value>', '<value> ?? <value>', '<test> && <value>',
		'<test> || <value>', '@<value>', '<variable> ??= <value>',
		'match ($k) { 0 => <value>, 1, 2 => <value>, default => <value> }',
		'match (<text>) { "a" => <value>, default => <value> }',
		'match (true) { <test> => <value>, default => <value> }', 'match ($c) { true => <value>, false => <value> }',
		'$k < 3 ? <value> : throw new \DomainException(<text>)', '$k < 3 ? <value> : $this->fail()',
		'$s ?: exit(<text>)',
		...(PHP_VERSION_ID < 80600 ? [] : ['<test> ? @self::str() : <value>', '<test> ? @(<branch>) : <value>']),
	],
	'statement' => ['<call>;', '<variable> = <value>;', '<branch>;', '<value>;'],
	'block' => [
		'<statement>', '<statement>', '<statement>', '<statement> <statement>', '<statement> return <value>;',
		'return <variable>;', '<statement> if (<test>) throw new \DomainException();',
	],
	'body' => [
		'<block>', '<block>', '<statement> if (<test>) break;', 'if (<test>) continue; <block>',
		'foreach (<iterable> as $b) { if (<test>) continue 2; <statement> break 2; }',
		'Stop::$open++; try { <statement> if (<test>) break; } finally { Stop::$open--; }',
	],
	'fiber' => [
		'(new \Fiber(fn ($x) => <value>))->start(<value>)',
		'$this->finish(new \Fiber(<closure> { <statement> return $this->id(<value>, \Fiber::suspend(<value>)); }))',
	],
	'closure' => ['function () use ($o, $n, $s, $l, $c, $k)'],
	'type' => ['', ': mixed', ': object|array|string|int|bool|null'],
	'recent' => PHP_VERSION_ID < 80500 ? ['<value>'] : [
		'(<text> |> \ucfirst(...) |> $this->id(...))', 'clone($o, ["p" => <value>])',
	],
	// Partial function application, since PHP 8.6. PHP compiles array_map() with such a callback into a loop.
	'partial' => [
		'$this->id(<value>, ?)(<value>)', '$o->id(?, <value>, ...)(<value>, <value>)', '\trim(?, <text>)(<text>)',
		'$this->id(y: <value>, x: ?)(<value>)', '$o->magic(<value>, ?)(<value>)', 'self::magic(?)(<value>)',
		'$this->id(<value>, ...)', '(<text> |> \str_replace(<text>, <text>, ?) |> $this->id(?, <value>))',
		'\array_map($this->id(?, <value>), <array>)', '\array_map(\trim(?, <text>), $l)',
		'\array_map(\ucfirst(...), $l)', '$this->typed(?)(<text>)',
	],
	'hooks' => PHP_VERSION_ID < 80400 ? [';'] : [
		'{ get => flip() ? $this->obj() : self::str(); set { $this->id($value); } }',
	],
	'suspend' => ['(IN_FIBER ? \Fiber::suspend(<value>) : null)'],
];

// No value is a bare `new Box()`. If a loop returns one from a try block, PHP leaks at any exception in it.
const NESTED = [
	'call' => [
		'$this->id(<value>)', '$o->id(<value>, <value>)', '$this->id(y: <value>, x: <value>)',
		'$this->id(<value>, ...<array>)', '$this->id(<value>, z: <value>)', '$n?->id(<value>)',
		'$o?->obj()?->id(<value>)', '$o->magic(<value>)', 'self::magic(<value>)', '$o(<value>)',
		'(fn ($x) => <value>)(<value>)', '$this->id(...)(<value>)', '$this->none(<value>)',
		'\call_user_func($o, <value>)', '\call_user_func_array($o, [<value>])', '$this->ref(<variable>, <value>)',
		'$this->typed(<text>)', '[new Box(<value>)][0]',
		'(function () use ($o, $n, $s, $l, $c, $k, &$a) { static $z = 0; <statement> return <value>; })()',
		'assert(<test> || $s)', '(fn () => <value>)->__invoke()', '<fiber>', '<suspend>',
		'\class_exists(\ucfirst("missing"))', '\trigger_error(<text>)',
		...(PHP_VERSION_ID < 80600 ? [] : ['<partial>', '<partial>', '<partial>', '<partial>']),
	],
	'test' => [
		'(<test> && <test>)', '(<test> || <test>)', '(<value> === <value>)', '!(<value>)', '(<value> instanceof Box)',
		'\is_string(<value>)', 'empty($l[<text>])', '<call>', 'isset($o[<value>])',
		'in_array(<text>, ["a", "b"], true)', '\array_key_exists(<text>, <array>)',
		'(\count(<array>) > \strlen(<text>))', '(<test> xor <test>)', 'isset($n?->obj()->p)',
	],
	'text' => [
		'(<text> . <text>)', '"$s {$this->typed(<text>)} $k"', '"{$l[<test> ? 0 : 1]}-{$l[\abs(1)]}-$s"',
		'substr(<text>, <test> ? 0 : 1)', '(<test> ? <text> : <text>)', 'str_replace(<text>, <text>, <text>)',
		'\trim(<text>)', '\trim(<text>, <text>)',
		'\sprintf("%s-%s", <text>, <text>)', '\gettype(<value>)', '(<text> . new \SplFileInfo(<text>))',
		'"{$o->file} $s {$o->file}"', 'preg_replace_callback("/^./", fn () => <text>, <text>)',
		'implode(<text>, [$o, $o->file])', 'strtr($o->file, <text>, $o)', '(fn ($x): string => $x)($o->file)',
		'(fn (string $x = "") => $x)($o->file)',
	],
	'array' => [
		'[<value>, <value>]', '[<value>, ...\array_values([...<iterable>]), <value>]',
		'array_map(fn ($x) => <value>, <array>)', 'array_values([<text> => <value>])',
		'iterator_to_array(<iterable>, false)', 'array_filter(<array>, fn () => <value>)',
		'(<test> ? <array> : <array>)', '\func_get_args()', 'array_map("ucfirst", $l)',
		'array_filter($l, "ucfirst")', 'array_values(iterator_to_array(<iterable>))',
	],
	'iterable' => [
		'<array>', '(<closure> { <yield> <yield> })()', 'new \LimitIterator($this->items())',
		'new Cursor([<text> => <value>])', 'new Keys([\ucfirst($s) => <value>])',
	],
	'yield' => [
		'foreach (<iterable> as <variable>) { <yield> }', 'Stop::$open++; try { <yield> } finally { Stop::$open--; }',
		'if (<test>) { <yield> }',
	],
	'value' => [
		'$o->hooked', '($o->hooked = <value>)', '($this->obj()->p = <test> ? 1 : 2)',
		'<call>', '<array>', '<test>', '(<branch>)', '(<branch>)', '(<branch>)', '(<variable> = <value>)',
		'($o->p = <value>)', '($o[<value>] = <value>)', '(<array>)[0]', '$o->unknown', '(clone $this->obj())',
		'($o->list[<text>] ??= <value>)', '([$a, [$b]] = [<value>, <array>])', '((array) <value>)',
		'(<text> <=> <text>)', '[new class (<value>) extends Box {}][0]', '$this->obj()::NAME',
		'($k * 2 + \strlen(<text>))', '$this->obj()::$shared', '$o->{<text>}', '$o->queue[0]', '\count($o->queue)',
		'<recent>', 'eval(\'return $c ? \ucfirst($s) : $o->id($l);\')',
		'(<closure> { <yield> <yield> })()->send(<value>)', '$this->id(z: <value>)',
		'($o->list[0] = <test> ? <text> : <text>)', '($s . (<test> ? <text> : <text>))',
		'($o->file . $this->typed(<text>))',
	],
	'statement' => [
		'<statement> <statement>', 'if (<test>) { <block> }', 'if (<test>) { <block> }',
		'if (<test>) { <block> } else { <block> }', 'foreach (<iterable> as <variable>) { <body> }',
		'foreach (<iterable> as $a => $b) { <body> }', 'foreach ($l as &$r) { <body> } unset($r);',
		'foreach ([<array>] as [$a, $b]) { <body> }', 'for ($i# = 0; $i# < 2; $i#++) { <body> }',
		'$i# = 0; do { <body> } while (++$i# < 2 && <test>);',
		'switch (<text>) { case "a": <block> case "b": <statement> break; default: <block> }',
		'switch ($k + 1) { case 1: <statement> break; case 2: <block> }',
		'try { <block> } catch (\DomainException) { <block> }', 'try { <block> } catch (Stop $e) { <block> }',
		'Stop::$open++; try { <block> } finally { Stop::$open--; <statement> }',
		'Stop::$open++; try { <block> } catch (\Exception) { <block> } finally { Stop::$open--; }',
		'unset(<variable>, $o->list[<text>]);', 'static $t# = [1];', 'if (<test>) goto l#; <statement> l#:',
		'$o->text .= <text>;', '[$a, $b] = <array>;', 'global $g;', 'declare(ticks=1) { <statement> }',
		'$i# = 0; while ($i#++ < 2) { <body> }', '[&$r] = $l; unset($r);', '$v# = <value>;',
		'self::$shared[0] = <test> ? 1 : 2;', 'Stop::$open++; try { <block> } finally { none(); Stop::$open--; }',
		'if ($f# = <test>) { Stop::$open++; } else { none(); } try { <block> } finally { Stop::$open -= (bool) $f#; }',
		'if (<test>) { match ($k) { 0 => <call>, default => <call> }; }',
		'foreach (<iterable> as $b) { Stop::$open++; try { if (<test>) return $a; } finally { Stop::$open--; } }',
	],
];
