--TEST--
A job is not interrupted while PHP loads or links a class, where an exception is a fatal error
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php

use RedisLock\LostException;

require __DIR__ . '/lost.inc';

spl_autoload_register(function (string $class) {
	if ($class !== 'Document') {
		lose_job($GLOBALS['lock']);
	}
	eval($class === 'Document' ? 'class Document {}' : "class $class extends Document {}");
});
// A missing tentative return type is a deprecation, which PHP reports while it links the class.
set_error_handler(fn () => lose_job($GLOBALS['lock']), E_DEPRECATED);
$cases = [
	'Letter' => 'new Letter();',
	'Invoices' => 'interface Finder { function find(): Document; }
		class Invoices implements Finder { function find(): Invoice {} }',
	'LinkedLate' => 'class LinkedLate implements Countable { function count() {} }',
	'LinkedEarly' => 'class LinkedEarly extends ArrayObject { function count() {} }',
];
$loadsFirst = function (string $code, string $class) {
	global $lock;
	$lock = hold();
	$loads = fn () => [eval($code), idle(15000)];
	throws(LostException::class, fn () => $lock->guard($loads, 0.0), $class, 'has been lost');
	same(true, class_exists($class, false), "$class was loaded first");
};
array_walk($cases, $loadsFirst);

// Unlike a closure, a magic method is not taken for a hook that must finish anyway.
set_error_handler(new class {
	public function __invoke()
	{
		lose_job($GLOBALS['lock']);
	}
}, E_DEPRECATED);
$loadsFirst('class MagicLate implements Countable { function count() {} }', 'MagicLate');
$loadsFirst('class MagicEarly extends ArrayObject { function count() {} }', 'MagicEarly');
done();
--EXPECT--
12 checks passed
