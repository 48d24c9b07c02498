<?php
/*
 * What works while some of the nodes are gone, and what does not.
 *
 * The timeouts are very long on purpose where a minority is gone: a call that waits for one of them would be noticed.
 */
declare(strict_types=1);

require_once __DIR__ . '/quorum.inc';

const LONG = 60.0;

/**
 * A minority of the nodes goes while a lock is held, and comes back.
 *
 * @param list<int> $gone the nodes
 * @param callable(): RedisLock\Client $connect
 * @param callable(): void $break
 * @param callable(): void $mend
 * @param float $lease where what was sent to them is lost for good, nothing but the end of the leases frees the locks there
 */
function minority_gone(string $what, Quorum $quorum, array $gone, callable $connect, callable $break, callable $mend, float $lease = 50.0): void
{
	$there = array_values(array_diff($quorum->all(), $gone));
	$client = $connect();
	$quorum->warmUp($client);
	$before = $client->lock('from before', $lease);
	$first = $before->acquire();
	$quorum->waitHeld(5, 'from before');
	$detached = $client->lock('detached', $lease);
	$detached->acquire();
	$quorum->waitHeld(5, 'detached');
	$token = $detached->detach();
	$quorum->settle();

	$break();
	$took = seconds(function () use ($what, $client, $before, $token, $lease): void {
		same(true, $before->renew($lease), "$what: what was held before is renewed");
		same(null, $client->lock('from before')->acquire(), "$what: and is held for others");
		same(true, $client->renew('from before', $before->token(), $lease), "$what: renew() by token");
		$attached = $client->lock('detached', $lease);
		check($attached->attach($token) > 0, "$what: attach()");
		same(true, $attached->release(), "$what: and release()");
		same(true, $before->release(), "$what: what was held before is given back");
	});
	lasts(0.0, SLACK, $took, "$what: none of it waits for the nodes that are gone");

	$times = [];
	$last = 0;
	for ($i = 0; $i < 100; $i++) {
		$times[] = seconds(function () use ($client, $what, $lease, &$last): void {
			$lock = $client->lock('job', $lease);
			$fence = $lock->acquire();
			$fence > $last && $lock->renew($lease) && $lock->release() || check(false, "$what: acquire(), renew(), release()", fence: $fence, last: $last);
			$last = $fence;
		});
	}
	sort($times);
	lasts(0.0, 1.0, $times[50], "$what: 100 cycles work, typically in no time");
	lasts(0.0, SLACK, $times[99], "$what: and always without waiting for the nodes that are gone");
	$held = $client->lock('held', $lease);
	check($held->acquire() > 0, "$what: acquire()");
	$quorum->waitHeld(count($there), 'held', $there);
	same(null, $client->lock('held')->acquire(0.1), "$what: excludes others");
	$quick = seconds(fn () => same('result', $client->lock('job')->synchronized(fn () => 'result'), "$what: synchronized()"));
	lasts(0.0, SLACK, $quick, "$what: does not wait either");

	$mend();
	same(true, $held->renew(), "$what: when they are back, what is held is renewed");
	same(true, $held->release(), "$what: and given back");
	// They are used again, and what was under way to them when they went has left nothing locked.
	$quorum->waitUsed($client, "$what: all five are used again");
	foreach (['job', 'held', 'from before', 'detached', 'used again'] as $name) {
		$quorum->waitHeld(0, $name);
	}
	check(true, "$what: they are used again, and nothing is locked on them");
}

/** The same for a process that has never seen the nodes that are gone. @param list<string> $dsns */
function never_seen(string $what, array $dsns): void
{
	$worker = new Worker(<<<'PHP'
		$client = new RedisLock\Client($argument, prefix(), connectTimeout: 60.0, timeout: 60.0);
		$begin = hrtime(true);
		$lock = $client->lock('job', 50.0);
		$said = [$lock->acquire() > 0, $lock->renew(), $client->lock('job')->acquire() === null, $lock->release()];
		tell([$said, (hrtime(true) - $begin) / 1e9]);
		PHP, $dsns);
	[$said, $took] = $worker->hear();
	same([true, true, true, true], $said, "$what: acquire(), renew(), contention, release()");
	lasts(0.0, SLACK, $took, "$what: without waiting for them");
	same(['output' => '', 'status' => 0], $worker->end(), "$what: it ends well");
}

/** The operations, each with what it needs. */
const CALLS = [
	'acquire()' => 'acquire_briefly($client->lock("job of $name", 30.0));',
	'acquire() with a token' => 'acquire_briefly($client->lock("chosen, $what", 30.0), 0.0, "worker 7");',
	'synchronized()' => '$client->lock("job of $name", 30.0)->synchronized(fn () => print("called\n"));',
	'renew()' => '$held->renew();',
	'release()' => '$held->release();',
	'attach()' => '$client->lock("job of $name", 30.0)->attach("token");',
	'Client::release()' => '$client->release("job of $name", "token");',
	'Client::renew()' => '$client->renew("job of $name", "token", 30.0);',
	'inspect()' => '$client->inspect("job of $name");',
	'forceRelease()' => '$client->forceRelease("job of $name");',
	'initializeQuorum()' => '$client->initializeQuorum();',
];

const CALLER = <<<'PHP'
	[$dsns, $what, $name, $code, $timeout] = $argument;
	$client = new RedisLock\Client($dsns, prefix(), connectTimeout: 60.0, timeout: $timeout, retryFor: 60.0);
	$held = $client->lock("held for $name", 50.0);
	$held->acquire() > 0 || throw new Exception('not acquired');
	$client->inspect('job');
	usleep(50_000);
	ready();
	$seen = ['thrown' => 'nothing'];
	$begin = hrtime(true);
	try {
		eval($code);
	} catch (RedisLock\QuorumException $thrown) {
		$seen = ['thrown' => get_class($thrown), 'message' => $thrown->getMessage(), 'errors' => [], 'text' => "$thrown" . print_r($thrown, true) . serialize(array_map(fn ($error) => "$error", $thrown->errors))];
		foreach ($thrown->errors as $address => $error) {
			$seen['errors'][$address] = [get_class($error), $error->getMessage(), $error instanceof RedisLock\FailureException];
		}
	} catch (Throwable $thrown) {
		$seen = ['thrown' => get_class($thrown), 'message' => $thrown->getMessage()];
	}
	$seen['seconds'] = (hrtime(true) - $begin) / 1e9;
	$seen['held'] = $held->isHeld();
	tell($seen);
	hear();
	PHP;

/**
 * A majority goes: every call ends with a QuorumException within its time, and nothing stays locked on the others.
 *
 * @param list<int> $gone the nodes
 * @param list<string> $dsns
 * @param list<class-string> $classes what may be wrong with a node
 * @param bool $certain the client is told at once that a node is gone, and does not have to wait
 */
function majority_gone(string $what, Quorum $quorum, array $gone, array $dsns, array $classes, callable $break, bool $certain, float $timeout = 1.5, array $secrets = []): void
{
	$there = array_values(array_diff($quorum->all(), $gone));
	$callers = [];
	foreach (CALLS as $name => $code) {
		$callers[$name] = new Worker(CALLER, [$dsns, $what, $name, $code, $timeout]);
		same('ready', $callers[$name]->hear(), "$what: $name: ready");
	}
	$break();
	$addresses = array_map($quorum->address(...), $gone);
	sort($addresses);
	foreach ($callers as $caller) {
		$caller->tell('go');
	}
	foreach ($callers as $name => $caller) {
		$seen = $caller->hear();
		same(RedisLock\QuorumException::class, $seen['thrown'], "$what: $name is a QuorumException");
		lasts($certain ? 0.0 : min(0.1, $timeout), $timeout + SLACK, $seen['seconds'], "$what: $name: within the timeout");
		$named = array_keys($seen['errors'] ?? []);
		sort($named);
		$inService = $name === 'initializeQuorum()' ? array_map($quorum->address(...), $there) : [];
		$expected = [...$addresses, ...$inService];
		sort($expected);
		// Who had not answered when the outcome was certain is named as well, if he takes long on a busy machine.
		$late = array_filter(array_diff($named, $expected), fn (string $address) => str_contains($seen['errors'][$address][1], 'had not answered yet'));
		same($expected, array_values(array_diff($named, $late)), "$what: $name: names the nodes that are gone, and no others");
		if ($name === 'acquire() with a token') {
			// A caller's token is released only where the grant was seen. On a late node its lease ends it.
			$quorum->waitHeld(0, "chosen, $what", array_filter($there, fn (int $i) => !in_array($quorum->address($i), $late, true)));
		}
		foreach ($addresses as $address) {
			[$class, $message, $isFailure] = $seen['errors'][$address] ?? ['nothing', '', false];
			check($isFailure && in_array($class, $classes, true) && $message !== '', "$what: $name: says what is wrong with $address", class: $class, message: $message);
		}
		foreach ($secrets as $secret) {
			check(!str_contains($seen['text'] ?? '', $secret), "$what: $name: no password", seen: $seen['text'] ?? '');
		}
		same($name !== 'release()', $seen['held'], "$what: $name: the lease from before stands, unless it may have been given back");
	}
	foreach (array_keys($callers) as $name) {
		$quorum->waitHeld(0, "job of $name", $there);
	}
	check(true, "$what: nothing is left locked on the others");
	foreach ($callers as $name => $caller) {
		$caller->tell('end');
		same(['output' => '', 'status' => 0], $caller->end(), "$what: $name: it ends well");
	}
}
