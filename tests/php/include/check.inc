<?php
/*
 * What a test says about what it saw. A check that holds prints nothing and is counted; one that does not is printed
 * with both values. done() prints the count, and --EXPECT-- holds that count: a check that was never reached is
 * noticed like one that failed.
 */
declare(strict_types=1);

final class Checks
{
	public static int $passed = 0;
	public static int $failed = 0;
	/** @var array<string, callable> what done() still checks */
	public static array $last = [];
}

/**
 * Whether the test runs on integrations/polyfill. If it then makes another number of checks, it expects both, as in
 * "(27|polyfill: 19) checks passed". The runner for the polyfill only keeps the second number.
 */
function on_polyfill(): bool
{
	return !extension_loaded('redislock');
}

function check(bool $holds, string $what, mixed ...$seen): void
{
	if ($holds) {
		Checks::$passed++;
		return;
	}
	Checks::$failed++;
	echo "FAILED: $what\n";
	foreach ($seen as $name => $value) {
		echo '    ', is_string($name) ? $name : 'seen', ': ', show($value), "\n";
	}
}

function same(mixed $expected, mixed $seen, string $what): void
{
	check($expected === $seen, $what, expected: $expected, seen: $seen);
}

/** $low <= $seen <= $high, and a number at all. */
function between(int|float $low, int|float $high, mixed $seen, string $what): void
{
	check((is_int($seen) || is_float($seen)) && $low <= $seen && $seen <= $high, $what, low: $low, high: $high, seen: $seen);
}

/**
 * $call must throw a $class (or a subclass) whose message holds every one of $words, whatever their case.
 * Returns what was thrown, null if nothing was.
 */
function throws(string $class, callable $call, string $what, string ...$words): ?Throwable
{
	try {
		$result = $call();
	} catch (Throwable $thrown) {
		$missing = array_filter($words, fn (string $word) => stripos($thrown->getMessage(), $word) === false);
		check(
			$thrown instanceof $class && !$missing,
			$what,
			expected: $class . ($missing ? ' with ' . implode(', ', $missing) : ''),
			seen: get_class($thrown) . ': ' . $thrown->getMessage(),
		);
		return $thrown;
	}
	check(false, "$what: nothing was thrown", expected: $class, returned: $result);
	return null;
}

/** $call must throw a ServerException with exactly this code. */
function server_error(string $code, callable $call, string $what): ?Throwable
{
	$thrown = throws(RedisLock\ServerException::class, $call, $what);
	if ($thrown instanceof RedisLock\ServerException) {
		same($code, $thrown->redisCode, "$what: redisCode");
	}
	return $thrown;
}

/**
 * Waits until $condition returns something that is not false or null, and returns that. For what happens in another
 * process or by the passing of time; a test that never gets there fails here instead of hanging.
 */
function wait_until(callable $condition, string $what, float $seconds = 30.0, float $every = 0.001): mixed
{
	$end = hrtime(true) + (int) ($seconds * 1e9);
	while (true) {
		// Before the look: after a pause behind it, the condition may hold.
		$isLast = hrtime(true) > $end;
		try {
			[$value, $state] = [$condition(), ''];
		} catch (InTransition $transition) {
			[$value, $state] = [null, ": {$transition->getMessage()}"];
		}
		if ($value !== false && $value !== null) {
			return $value;
		}
		if ($isLast) {
			throw new RuntimeException("waited $seconds s in vain until $what$state");
		}
		// A long wait polls less often, to leave the processors to whatever it waits for.
		$waited = $seconds - ($end - hrtime(true)) / 1e9;
		usleep((int) (max($every, min(0.01, $waited / 50)) * 1e6));
	}
}

/** Acquires with an object that nobody else keeps, so the lock is released automatically as soon as this returns. */
function acquire_briefly(object $lock, mixed ...$arguments): int|array|null
{
	return $lock->acquire(...$arguments);
}

/** For the setup of a test whose client has a short timeout, which a healthy server can miss on a busy machine. */
function despite_timeouts(callable $call): mixed
{
	for ($try = 1;; $try++) {
		try {
			return $call();
		} catch (RedisLock\FailureException $thrown) {
			$try < 20 && preg_match('/no (answer|connection) (in time|within)/', $thrown->getMessage()) || throw $thrown;
		}
	}
}

/** A letter as ps prints it, such as T for stopped, or '' if the process has ended. macOS has no /proc. */
function process_state(int $pid): string
{
	$state = @is_dir('/proc/self')
		? strrchr((string) @file_get_contents("/proc/$pid/stat"), ')')
		: shell_exec("ps -o stat= -p $pid");
	return trim(substr(ltrim((string) $state, ') '), 0, 1), 'ZX');
}

/** Sends a signal by name, as STOP, CONT or KILL. After STOP the process is stopped when this returns. */
function send_signal(int $pid, string $name): void
{
	exec('kill -' . escapeshellarg($name) . " $pid", $output, $status);
	$status === 0 || throw new RuntimeException("cannot send SIG$name to process $pid");
	$stopped = fn () => process_state($pid) === 'T';
	$name === 'STOP' && wait_until($stopped, "process $pid is stopped");
}

/** A number for a message: PHP since 8.5 warns when it has to write NAN. */
function number(int|float|string $value): string
{
	return is_float($value) && is_nan($value) ? 'NAN' : (string) $value;
}

function show(mixed $value): string
{
	if ($value instanceof Throwable) {
		return get_class($value) . ': ' . $value->getMessage();
	}
	return is_scalar($value) || $value === null ? var_export($value, true) : json_encode($value, JSON_PARTIAL_OUTPUT_ON_ERROR) . ' (' . get_debug_type($value) . ')';
}

function done(): void
{
	array_map(call_user_func(...), Checks::$last);
	echo Checks::$failed ? Checks::$failed . ' checks failed, ' : '', Checks::$passed, " checks passed\n";
}
