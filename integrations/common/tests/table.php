<?php

/*
 * Runs the rows of failures.inc in one framework: table.php Laravel|Symfony POLYFILL-CHECKOUT TEXT
 *
 * No decision depends on a duration. A fault lasts until a repeat ends it: the first repeat, if the row expects one. If
 * it expects none, a few are allowed, because a paused server or process turns any try into a timeout. A framework that
 * repeats for that fault passes this allowance, and then succeeds where it should have failed.
 */

declare(strict_types=1);

require __DIR__ . '/../../../tests/system/compatibility/autoload.inc';
require __DIR__ . '/../../../tests/system/compatibility/applications.inc';
require __DIR__ . '/failures.inc';
require __DIR__ . '/frameworks.inc';
require __DIR__ . '/pause.inc';

const ALLOWED_REPEATS = 5;

/** The most that a quorum allows. */
const LEASE = 120.0;

function decide(Closure $framework, string $when, Closure $setUp, bool $shouldRepeat): array
{
	ini_restore('redislock.idle_timeout');
	[$servers, $fault, $end, $lease] = $setUp() + [3 => LEASE];
	// Each call connects anew. On a pooled connection, phpredis cannot tell a refusal from a lost answer.
	ini_set('redislock.idle_timeout', $_SERVER['REDISLOCK_IDLE_TIMEOUT'] = '0.001');
	$decision = ['repeats' => false, 'runs' => 0, 'throws' => false, 'reported' => []];
	$allowed = null;
	$begin = function () use ($fault, $shouldRepeat, &$allowed) {
		$fault();
		// The pooled connection must have been idle for longer than idle_timeout.
		usleep(2000);
		$allowed = $shouldRepeat ? 0 : ALLOWED_REPEATS;
	};
	$GLOBALS['before_repeat'] = function () use ($end, &$allowed, &$decision) {
		if ($allowed !== null && $allowed-- === 0) {
			$decision['repeats'] = true;
			$end();
		}
	};
	if ($when === BEFORE) {
		$begin();
	}
	try {
		$decision['reported'] = $framework($servers, $lease, function () use ($when, $begin, &$decision) {
			$decision['runs']++;
			if ($when === DURING) {
				$begin();
			}
		});
	} catch (RedisLock\FailureException) {
		$decision['throws'] = true;
	}
	if (!$decision['repeats']) {
		$end();
	}
	return $decision + ['held' => is_held($servers)];
}

function is_held(string|array $servers): bool
{
	return (new RedisLock\Client($servers, PREFIX, 30.0, 30.0))->inspect(NAME)['held'];
}

[, $framework, $polyfill, $text] = $argv;
if ($polyfill !== '') {
	$loader = require getenv('TEST_FRAMEWORKS') . '/vendor/autoload.php';
	$loader->addClassMap(class_map("$polyfill/integrations/polyfill/src"));
}
same($polyfill === '', extension_loaded('redislock'), 'the extension or the polyfill');
// How long both frameworks wait for a stall. Sentinels that were paused take half a minute to trust their clock again.
ini_set('default_socket_timeout', '600');

foreach (failures() as $name => [$when, $setUp, $expected]) {
	if (!str_contains($name, $text)) {
		continue;
	}
	try {
		$decision = decide(("run_in_$framework")(...), $when, $setUp, $expected['repeats']);
		same($expected, array_intersect_key($decision, $expected), $name);
	} catch (Throwable $problem) {
		// Laravel's handler would end the process with the status 0.
		check(false, $name, (string) $problem, errors: array_map(show(...), $problem->errors ?? []));
	}
}
done();
exit(Checks::$failed === 0 ? 0 : 1);
