--TEST--
A job is interrupted only where every caller is known to pass the exception on
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php

require __DIR__ . '/lost.inc';

// C code calls these two as it calls a tracer's hook: beside a function or an opcode that takes no callback.
$hooks = [
	'error handler' => fn (Closure $hook) => [set_error_handler($hook), hex2bin('x'), restore_error_handler()],
	'output handler' => fn (Closure $hook) => [ob_start($hook, 1), print 'x', ob_end_clean()],
];
foreach ($hooks as $name => $call) {
	[$lock, $finished] = [hold(), false];
	$hook = function () use ($lock, &$finished) {
		if (!$finished) {
			lose_job($lock);
		}
		$finished = true;
		return '';
	};
	stops(fn () => $lock->guard(fn () => [$call($hook), idle(15000)], grace: 0.0));
	set_error_handler(null);
	if (ob_get_level() > 0) {
		ob_end_clean();
	}
	same([true, true], [$finished, $lock->wasInterrupted()], "$name: it finishes, and then the job is interrupted");
}

$work = fn () => [take_away('job'), idle(15000)];
$generator = fn () => yield $work();
$callers = [
	'call_user_func_array' => fn () => ('call_user_func_array')(...[$work, []]),
	'reflection' => fn () => (new ReflectionFunction($work))->invoke(),
	'__invoke' => fn () => $work->__invoke(),
	'yield from' => fn () => iterator_to_array((fn () => yield from $generator())()),
	'another lock' => fn () => client()->lock('other', 60.0)->synchronized($work, grace: 0.0),
	'eval' => fn () => eval('$GLOBALS["work"]();'),
];
foreach ($callers as $name => $job) {
	$lock = hold();
	same([true, true], [stops(fn () => $lock->guard($job, grace: 0.0)), $lock->wasInterrupted()], $name);
}
done();
--EXPECT--
8 checks passed
