--TEST--
A lock that the script holds at its end lasts until its last code has run, and one that it drops does not
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--ENV--
USE_TRACKED_ALLOC=1
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

$prelude = <<<'PHP'
function state(): string { return client()->inspect('job')['held'] ? '[held]' : '[free]'; }
function look(): void { echo state(); }
function take(object $lock): object { $lock->acquire() ?? print('[refused]'); return $lock; }
function job(): object { return take(client()->lock('job', 3600.0)); }
function permit(): object { return take(client()->semaphore('job', 2, 3600.0)); }
function reader(): object { ($lock = client()->lock('job', 3600.0))->acquireRead(); return $lock; }
function set(): object { return take(client()->locks(['a', 'job', 'z'], 3600.0)); }
function fatal(): void { eval('class Later {}'); }
final class Later
{
	public static array $all = [];
	public function __construct(private Closure $code) { self::$all[] = $this; }
	public function __destruct() { ($this->code)(); }
}
PHP;
$later = 'new Later(look(...));';
$scenes = [
	'a global' => ['[held]', '$lock = job();' . $later],
	'in a global object' => ['[held]', '$app = (object) ["lock" => job()];' . $later],
	'a set' => ['[held]', '$set = set();' . $later],
	'two permits' => ['[held]', '$one = permit(); $other = permit();' . $later],
	'a chosen token' => ['[held]', '$lock = client()->lock("job", 3600.0); $lock->acquire(token: "mine");' . $later],
	'renewFor and a label' => [
		'[held]',
		'$lock = take(client()->lock("job", 3600.0, renewFor: 9000.0, label: "x"));' . $later,
	],
	'an output callback' => ['[held]', '$lock = job(); ob_start(fn () => state());'],
	'exit()' => ['[held]', '$lock = job();' . $later . '(function () { exit(); })();'],
	'an uncaught exception' => ['[held]', '$lock = job(); ob_start(fn () => state()); throw new Exception();'],
	'a fatal error' => ['[held]', '$lock = job(); ob_start(fn () => state()); fatal();'],

	'the same name again' => [
		'[held][free]',
		'$lock = job(); new Later(function () { $again = job(); look(); });' . $later,
	],
	'the same name in a set' => ['[held]', '$lock = job(); new Later(function () { $set = set(); look(); });'],
	'the same name after a set' => ['[held]', '$set = set(); new Later(function () { $again = job(); look(); });'],
	'the same name after two permits' => [
		'[free]',
		'$one = permit(); $other = permit(); new Later(fn () => job());' . $later,
	],
	'an upgrade beside a reader' => [
		'[upgraded]',
		'$reader = reader(); $other = reader(); new Later(fn () => print($other->upgrade() ? "[upgraded]" : "[no]"));',
	],
	'another name' => ['[held]', '$lock = job(); new Later(fn () => take(client()->lock("other")));' . $later],
	'a wrong attach()' => [
		'[held]',
		'$lock = job(); new Later(fn () => client()->lock("job")->attach("wrong"));' . $later,
	],

	'unset() in a shutdown function' => [
		'[free]',
		'$lock = job(); register_shutdown_function(function () { unset($GLOBALS["lock"]); look(); });',
	],
	'a variable of a shutdown function' => [
		'[free]',
		'register_shutdown_function(function () { $lock = job(); });' . $later,
	],
	'the same after a fatal error' => [
		'[free]',
		'register_shutdown_function(function () { $lock = job(); }); register_shutdown_function("look"); fatal();',
	],
	'a variable of a destructor' => [
		'[free]',
		'$first = new class { function __destruct() { $lock = job(); } };' . $later,
	],
];
foreach ($scenes as $what => [$expected, $code]) {
	$ran = run_php("$prelude $code", ['display_errors' => '0', 'log_errors' => '0']);
	same($expected, $ran['output'], $what);
	check(in_array($ran['status'], [0, 255], true), "$what: PHP has not crashed", status: $ran['status']);
	foreach (['a', 'job', 'z'] as $name) {
		wait_until_free($name);
	}
}
done();
--EXPECT--
42 checks passed
