--TEST--
A loop is interrupted, whatever opcode follows its blocking call or begins its body, and nothing leaks
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
opcache.file_update_protection=0
--FILE--
<?php

require __DIR__ . '/kept.inc';

// Each begins with another opcode.
const STATEMENTS = [
	'$x = "user:$i";', '$x = "$text and $i";', '$text;', '$x = (bool) $text;', '$x = $text ?: 1;', '$x = $i <=> 1;',
	'unset($object->a);', 'unset($object->b->c);', 'unset($list[5][6]);', 'unset($$text);', 'unset($$text[1]);',
	'[$x] = $list;', '[&$x] = $list;', '$x = isset($$text);', '$x = isset($this);', 'global $somewhere;',
	'$x = isset(self::$shared);', '$x = self::$shared ?? 1;', 'self::$shared[0] += 1;', 'unset(self::$shared[1]);',
	'$x = $class::$shared;', '$x = static::class;', '$x = get_class($object);', '$x = get_called_class();',
	'$x = clone $object;', '$x = new class {};', '$x = defined("NO");', '$x = gettype($text);', '$x = $GLOBALS;',
	'$x = func_num_args();', '$x = func_get_args();', '$x = in_array($text, ["a", "b"], true);', 'assert($text);',
	'$x = array_key_exists($i, $list);', 'call_user_func($callable);', 'foreach ($list as &$x) {}', 'eval("");',
	'static $once = 0;', 'declare(ticks=1) { ; $x = 1; }',
];
// The interruption arrives while a value or another call is half done.
const CALLS = [
	'self::take(@time_nanosleep(0, 10_000_000));',
	'self::take($text . $i, time_nanosleep(0, 10_000_000) . self::take());',
	'self::take(clone $object, time_nanosleep(0, 10_000_000) === self::$shared);',
	'$x = [clone $object, "$text {$callable(time_nanosleep(0, 10_000_000) . static::class)} $i"];',
	'switch ($text . $i) { case "a": break; default: usleep(10_000); }',
	'declare(ticks=1) { usleep(10_000); }',
	// A built-in constructor that takes its time, as that of PDO does.
	'$x = new SplFixedArray(2_000_000);',
];

$loops = [];
foreach (STATEMENTS as $statement) {
	$loops[] = "do { usleep(10_000); $statement } while (++\$i < 300);";
	$loops[] = "do { usleep(10_000); try { $statement } catch (Error) {} } while (++\$i < 300);";
	$loops[] = "do { $statement } while (++\$i < 300_000_000);";
}
foreach (CALLS as $call) {
	$loops[] = "do { $call } while (++\$i < 300);";
}
// PHP gets to the statement behind the call by a jump, from inside the try block.
$loops[] = 'usleep(1); try { do {} while (++self::$rounds < 300_000_000); } finally { self::$finished = true; }';

$code = '<?php class Loops { public static $shared = [0], $rounds = 0, $finished = false; static function take() {}';
foreach ($loops as $number => $loop) {
	$code .= "\nfunction run$number(\$text, \$object, \$list, \$class, \$callable) { \$i = 0; $loop }";
}
// From a file, so that opcache optimizes it where that is on.
$file = tempnam(sys_get_temp_dir(), 'loops');
file_put_contents($file, "$code}");
require $file;
unlink($file);

$references = function (string $text): string {
	ob_start();
	debug_zval_dump($text);
	return ob_get_clean();
};
$text = 'x' . bin2hex(random_bytes(8));
$missed = $leaked = [];
foreach ($loops as $number => $loop) {
	$before = [$references($text), error_reporting()];
	$run = function () use ($number, $loop, $text, &$missed): void {
		$object = (object) ['b' => (object) [], 'text' => $text];
		take_away("job $number");
		(new Loops())->{"run$number"}($text, $object, [$text], Loops::class, fn () => $text);
		$missed[] = $loop;
	};
	try {
		client()->lock("job $number", 0.03, renewFor: 3600.0)->synchronized($run, wait: 30.0, grace: 0.0);
	} catch (RedisLock\LostException) {
	}
	unset($run);
	if ($before !== [$references($text), error_reporting()]) {
		$leaked[] = $loop;
	}
}
same([], $missed, 'every loop is interrupted');
same([], $leaked, 'reference counts and the error level are as before');
check(Loops::$rounds === 0 || Loops::$finished, 'a try block that was entered runs its finally block');
done();
--EXPECT--
3 checks passed
