<?php
/*
 * Every public call against a server that does not serve: each must end within its wait and two command timeouts.
 *
 * The timeout to connect and the time failures are retried are long on purpose: only the budget of the call counts.
 * The slack is for a busy machine; what has no deadline of its own takes very much longer. Each call has a process of
 * its own, so that they all run at once.
 */
declare(strict_types=1);

require_once __DIR__ . '/../include/fault_proxy.inc';

const TIMEOUT = 0.4;
const WAIT = 1.0;

/** Name => wait and code. $held is a lock that was acquired while all was well; what needs it cannot begin without. */
const CALLS = [
	'acquire()' => [0.0, '$client->lock("job")->acquire();'],
	'acquire($wait)' => [WAIT, '$client->lock("job")->acquire(WAIT);'],
	'attach()' => [0.0, '$client->lock("job")->attach("token");'],
	'synchronized()' => [0.0, '$client->lock("job")->synchronized(fn () => print("called\n"));'],
	'synchronized($wait)' => [WAIT, '$client->lock("job")->synchronized(fn () => print("called\n"), WAIT);'],
	'Client::release()' => [0.0, '$client->release("job", "token");'],
	'Client::renew()' => [0.0, '$client->renew("job", "token", 30.0);'],
	'forceRelease()' => [0.0, '$client->forceRelease("job");'],
	'inspect()' => [0.0, '$client->inspect("job");'],
	'renew()' => [0.0, '$held->renew();'],
	'release()' => [0.0, '$held->release();'],
];

const CALLER = <<<'PHP'
	[$dsn, $name, $code, $wait, $prepared] = $argument;
	define('WAIT', $wait);
	$client = new RedisLock\Client($dsn, prefix(), connectTimeout: 60.0, timeout: $argument['timeout'], retryFor: 60.0);
	if ($prepared) {
		// An idle connection.
		$held = $client->lock("held for $name", 60.0);
		$held->acquire(30.0) > 0 || throw new Exception('not acquired');
		despite_timeouts(fn () => $client->inspect('job'));
	}
	ready();
	$thrown = 'nothing';
	$begin = hrtime(true);
	try {
		eval($code);
	} catch (Throwable $problem) {
		$thrown = get_class($problem);
	}
	tell(['thrown' => $thrown, 'seconds' => (hrtime(true) - $begin) / 1e9, 'held' => isset($held) && $held->isHeld()]);
	// And at its end it still has to give back what it holds.
	hear();
	$begin = hrtime(true);
	unset($held);
	tell((hrtime(true) - $begin) / 1e9);
	hear();
	PHP;

/**
 * @param (callable(): void)|null $break from now on the server does not serve; null: it never did, so the calls that
 *        need a lock cannot be made
 * @param (callable(): void)|null $mend from now on it does
 * @param class-string<Throwable> ...$expected
 */
function all_within_budget(string $what, string $dsn, ?callable $break, ?callable $mend, string ...$expected): void
{
	if (on_polyfill() && $break !== null) {
		// phpredis connects again by itself, and does not say whether it has sent the command.
		$expected[] = RedisLock\UncertainException::class;
	}
	$callers = [];
	foreach (CALLS as $name => [$wait, $code]) {
		if ($break !== null || !str_contains($code, '$held')) {
			$callers[$name] = new Worker(CALLER, [$dsn, "$what, $name", $code, WAIT, $break !== null, 'timeout' => TIMEOUT]);
		}
	}
	foreach ($callers as $name => $caller) {
		same('ready', $caller->hear(), "$what: $name: ready");
	}
	$break === null || $break();
	foreach ($callers as $caller) {
		$caller->tell('go');
	}
	foreach ($callers as $name => $caller) {
		$seen = $caller->hear();
		check(in_array($seen['thrown'], $expected, true), "$what: $name: which exception", expected: $expected, seen: $seen['thrown']);
		lasts(0.0, CALLS[$name][0] + 2 * TIMEOUT + SLACK, $seen['seconds'], "$what: $name: within its budget");
		$givenUp = $name === 'release()' && $seen['thrown'] === RedisLock\UncertainException::class;
		same($break !== null && !$givenUp, $seen['held'], "$what: $name: the lease stands, unless it may have been given back");
	}
	foreach ($callers as $caller) {
		$caller->tell('unset');
	}
	foreach ($callers as $name => $caller) {
		lasts(0.0, TIMEOUT + SLACK, $caller->hear(), "$what: $name: destructor: one command timeout at the most");
	}
	$begin = hrtime(true);
	foreach ($callers as $caller) {
		$caller->tell('end');
	}
	foreach ($callers as $name => $caller) {
		same(['output' => '', 'status' => 0], $caller->end(), "$what: $name: it ends well");
	}
	lasts(0.0, TIMEOUT + SLACK, (hrtime(true) - $begin) / 1e9, "$what: and the end of the process takes no longer");
	$mend === null || $mend();
}
