<?php
/*
 * Rounds of acquire, renew and release through a proxy that cuts, delays, truncates and swallows at random. Every answer
 * is compared with what the server has really done, by its own MONITOR.
 */
declare(strict_types=1);

require_once __DIR__ . '/history.inc';

// TEST_SEED and TEST_ROUNDS can be set. Four processes share 10,000 rounds.
$seed = (int) (getenv('TEST_SEED') ?: 1);
$rounds = (int) (getenv('TEST_ROUNDS') ?: (getenv('SKIP_SLOW_TESTS') ? 250 : 2500));
const NAMES = 25;
const TTL = 2.0;
// A rival always releases its lock, so its lease can outlast any pause of this process.
const RIVAL_TTL = 600.0;

$server = RedisServer::start();
$redis = $server->connect();
$proxy = FaultProxy::before($server);
$proxy->logging(false);
$history = new History($server, prefix(), $proxy->scripts());
$dice = new Random\Randomizer(new Random\Engine\Mt19937($seed));
$rates = ['cut' => 0.01, 'delay' => 0.02, 'truncate' => 0.01, 'swallow' => 0.004];
// With a reply that ends in the middle of a line, phpredis 5 never returns to the polyfill.
$proxy->random($seed, $rates, on_polyfill() ? ['cut' => 0.02, 'truncate' => 0.0] + $rates : $rates, 45);
$client = $proxy->client(timeout: 0.03);
$direct = $server->client(prefix());

/** What the calls have said, and what was wrong with it. */
$answers = ['fence' => 0, 'null' => 0, 'true' => 0, 'false' => 0];
$wrong = [];
$round = 0;
$is = function (bool $right, string $what, array $runs = []) use (&$wrong, &$round) {
	if (!$right) {
		$told = array_map(fn (Run $run) => sprintf('%s(%s) %s, held by %s', $run->name, implode(', ', $run->arguments), $run->yes ? 'yes' : 'no', $run->holder ?? 'nobody'), $runs);
		$wrong[] = "round $round: $what" . ($told ? "\n        " . implode("\n        ", $told) : '');
	}
};
/** What ran on the server since the last time. Tokens whose release nobody has waited for are in $underWay until it ran. */
$underWay = [];
$unconfirmed = 0;
$read = function () use ($history, &$underWay): array {
	$runs = $history->read();
	foreach ($runs as $run) {
		if ($run->name === 'release') {
			unset($underWay[$run->arguments[0]]);
		}
	}
	return $runs;
};
/** Makes a call; what ran on the server meanwhile is in $runs. @return mixed what it returned or threw */
$call = function (callable $make, ?array &$runs) use ($read, $proxy, $is, &$answers) {
	// After two timeouts in a row a connection begins with a probe, which runs nothing.
	$sent = $proxy->count('* but probes');
	try {
		$answer = $make();
		$answers[is_int($answer) ? 'fence' : json_encode($answer)]++;
	} catch (RedisLock\FailureException $answer) {
		$answers[get_class($answer)] = ($answers[get_class($answer)] ?? 0) + 1;
		// Nothing was sent. The release of something earlier could be: those are not counted as the call's own.
		$is(!$answer instanceof RedisLock\ConnectionException || $proxy->count('* but probes') === $sent, 'ConnectionException, and something was sent');
	}
	$runs = $read();
	return $answer;
};
/** Those of this name that ran with this token. @return list<Run> */
$of = fn (array $runs, string $key, string $name, ?string $token = null) => array_values(array_filter($runs, fn (Run $run) => $run->key === $key && $run->name === $name && ($token === null || $run->arguments[0] === $token)));
$yes = fn (array $runs) => array_filter($runs, fn (Run $run) => $run->yes) !== [];
$no = fn (array $runs) => array_filter($runs, fn (Run $run) => !$run->yes) !== [];
/** What an object says of itself must be true on the server. */
$stale = null;
$believes = function (RedisLock $lock, string $key) use ($history, $read, $is, &$stale) {
	// An operator has taken it away, and the object cannot know before it is told.
	if ($lock === $stale) {
		return;
	}
	$begin = hrtime(true);
	$remaining = $lock->remaining();
	$token = $lock->token();
	$runs = $read();
	if ($remaining - (hrtime(true) - $begin) / 1e9 > 0.0) {
		$is($history->holder($key) === $token, "the object believes that it holds $key, but that is held by " . ($history->holder($key) ?? 'nobody'), $runs);
		$passed = (hrtime(true) - $begin) / 1e9;
		$is($history->lease($key) >= $remaining - $passed - 0.005, sprintf('the lease is shorter there (%.3f s) than here (%.3f s, %.3f s ago)', $history->lease($key), $remaining, $passed), $runs);
	}
};
$largest = array_fill(0, NAMES, 0);
$acquire = function (RedisLock $lock, string $key, callable $make, int $number) use ($call, $of, $is, $believes, &$largest): mixed {
	$answer = $call(function () use ($make, $lock, &$token): ?int {
		$fence = $make();
		// Ask now, because under valgrind the lease can end while the history is read.
		$token = $lock->token();
		return $fence;
	}, $runs);
	$own = $of($runs, $key, 'acquire');
	if (is_int($answer)) {
		$grants = array_filter($own, fn (Run $run) => $run->yes && $run->arguments[0] === $token && $run->fence === (string) $answer);
		$is($grants !== [], "acquire() has the fence $answer", $runs);
		$is($answer > $largest[$number], 'acquire() has a fence that is not the largest', $runs);
		$largest[$number] = $answer;
		$is($lock->fence() === $answer, 'the object knows another fence');
	} elseif ($answer === null) {
		$refusals = array_filter($own, fn (Run $run) => !$run->yes && $run->holder !== null && !in_array($run->holder, [$run->arguments[0], ...array_slice($run->arguments, 5)], true));
		$is($refusals !== [], 'acquire() says that somebody else holds it', $runs);
	}
	$is(is_int($answer) || !$lock->isHeld(), 'acquire() has failed, and the object believes that it is held');
	$believes($lock, $key);
	return $answer;
};
$renew = function (RedisLock $lock, string $key, float $ttl) use ($call, $of, $yes, $no, $is, $believes): mixed {
	$token = $lock->token();
	$answer = $call(fn () => $lock->renew($ttl), $runs);
	$own = $of($runs, $key, 'renew', $token);
	if ($token !== null) {
		$answer === true && $is($yes($own), 'renew() says true', $runs);
		$answer === false && $is($no($own), 'renew() says false', $runs);
		$answer === false && $is(!$lock->isHeld(), 'renew() says false, and the object believes that it is held');
	}
	$believes($lock, $key);
	return $answer;
};
$release = function (RedisLock $lock, string $key, bool $confirm = true) use ($call, $of, $yes, $no, $is, $believes, &$underWay, &$unconfirmed): mixed {
	$token = $lock->token();
	// Without $confirm, true means that the lease was valid. What becomes of the release is seen later.
	$trusted = !$confirm && $lock->isHeld();
	if ($trusted) {
		$underWay[$token] = true;
	}
	$answer = $call(fn () => $lock->release($confirm), $runs);
	if ($trusted && $answer === true) {
		$unconfirmed++;
	} elseif ($trusted) {
		unset($underWay[$token]);
	}
	if ($token !== null) {
		$own = $of($runs, $key, 'release', $token);
		$answer === true && $is($trusted || $yes($own), 'release() says true', $runs);
		$answer === false && $is($no($own) && !$yes($own), 'release() says false', $runs);
	}
	$is($answer instanceof RedisLock\ConnectionException || $answer instanceof RedisLock\ServerException || !$lock->isHeld(), 'release(), and the object believes that it is held');
	$believes($lock, $key);
	return $answer;
};

$memory = function (): int {
	gc_collect_cycles();
	preg_match('/^VmRSS:\s+(\d+) kB/m', file_get_contents('/proc/self/status'), $found);
	return (int) $found[1];
};
$descriptors = open_descriptors();
$mostDescriptors = 0;
$memoryBefore = 0;
for ($round = 1; $round <= $rounds && count($wrong) < 10; $round++) {
	$number = $dice->getInt(0, NAMES - 1);
	$name = "job $number";
	$key = lock_key($name);
	$lock = $client->lock($name, TTL);
	$scene = $dice->getInt(1, 100);
	$rival = null;
	if ($scene <= 20) {
		// Somebody else holds it, unless it is held by what an earlier round has left.
		$rival = $direct->lock($name, RIVAL_TTL);
		$fence = $rival->acquire();
		$read();
		$largest[$number] = max($largest[$number], (int) $fence);
		$rival = $fence === null ? null : $rival;
	}
	$wait = $scene % 5 === 0 ? 0.03 : 0.0;
	$token = $scene > 90 ? "owner $round" : null;
	$answer = $acquire($lock, $key, fn () => $lock->acquire($wait, $token), $number);
	$rival !== null && $is(!is_int($answer) || !$rival->isHeld(), 'acquire() has what another one holds');
	if ($answer instanceof RedisLock\UncertainException && $token === null && $scene % 2 === 0) {
		// The same object once more: it may take over what it has already.
		$answer = $acquire($lock, $key, fn () => $lock->acquire(), $number);
	}
	for ($i = $dice->getInt(0, 2); $i > 0 && $lock->isHeld(); $i--) {
		$renew($lock, $key, TTL + $i);
	}
	if ($scene > 20 && $scene <= 30 && $lock->isHeld()) {
		// An operator takes it away, and somebody else gets it.
		$direct->forceRelease($name);
		$stale = $lock;
		$rival = $direct->lock($name, RIVAL_TTL);
		// A send of before that nobody waits for any more may get it first, and be given back by the release behind it.
		$fence = $rival->acquire(60.0);
		$read();
		$largest[$number] = max($largest[$number], (int) $fence);
		$is($fence > $lock->fence(), 'the next holder has no fence, or a smaller one: ' . var_export($fence, true) . " after {$lock->fence()}");
		$scene % 2 === 0 || $is($renew($lock, $key, TTL) !== true, 'renew() says true of what was taken away');
	}
	if ($scene > 30 && $scene <= 40 && $lock->isHeld()) {
		// Handed over to another object.
		$began = hrtime(true);
		$left = $lock->remaining();
		$token = $lock->detach();
		$lock = $client->lock($name, TTL);
		try {
			$answer = $call(fn () => $lock->attach($token), $runs);
		} catch (RedisLock\LostException $answer) {
			// A busy machine can use up the rest of the lease. The server and the client both deduct the call's time.
			$is(2 * (hrtime(true) - $began) / 1e9 >= $left, 'attach() gives up on a lease that has time left');
			$read();
		}
		if (is_int($answer)) {
			$is($yes($of($runs, $key, 'attach', $token)), 'attach() has a fence', $runs);
			$is($answer > $largest[$number], 'attach() has a fence that is not the largest', $runs);
		} elseif ($answer === null) {
			$is($no($of($runs, $key, 'attach', $token)), 'attach() says that the token does not hold it', $runs);
		}
		$largest[$number] = max($largest[$number], (int) $redis->must('GET', fence_key($name)));
		$believes($lock, $key);
	}
	if ($scene % 7 !== 0) {
		$answer = $release($lock, $key, $scene % 3 !== 0);
		$answer instanceof RedisLock\UncertainException && $release($lock, $key);
	}
	unset($lock);
	$stale = null;
	if ($rival !== null && $rival->isHeld()) {
		$read();
		$is($history->holder($key) === $rival->token(), 'the other one has lost its lock');
		$is($rival->release(), 'the other one could not give it back');
	}
	$mostDescriptors = max($mostDescriptors, open_descriptors() - $descriptors);
	if ($round === intdiv($rounds, 4)) {
		$memoryBefore = $memory();
	}
}
$memoryAfter = $memory();
$faults = $proxy->faults();
$proxy->clear();
$proxy->waitQuiet();
unset($lock, $rival);
// The number of the last attach stays for a minute; everything else ends with its lease, or before.
$left = fn () => array_filter($redis->must('KEYS', '*'), fn (string $key) => !str_contains($key, '}:redislock:fence') && !(str_contains($key, '}:redislock:attach') && $redis->must('PTTL', $key) > 0));
wait_until(fn () => $left() === [], 'after the leases no key is left but fences');
$read();
// After the leases each name can be had at once, and has no other owner than this one.
for ($i = 0; $i < NAMES; $i++) {
	$is(acquire_briefly($direct->lock("job $i")) > $largest[$i], "job $i cannot be had");
}

same([], $wrong, 'no answer was wrong');
same([], array_slice($history->problems, 0, 5), 'the server did what the model says');
check($faults > $rounds / 20, 'there were faults', faults: $faults);
// One that a fault hits is lost, as that of a destructor. Then the lease has ended the lock.
between(0, 5 + 0.1 * $unconfirmed, count($underWay), "releases that nobody waited for have arrived, of $unconfirmed");
check(min($answers) > 0 && ($answers[RedisLock\UncertainException::class] ?? 0) > 0, 'every kind of answer was given', answers: $answers);
between(0, 36, $mostDescriptors, 'descriptors are bounded');
between(-INF, getenv('TEST_ASAN') || getenv('TEST_VALGRIND') ? 400_000 : 3000, $memoryAfter - $memoryBefore, 'the memory does not grow, in kilobytes');
Checks::$failed === 0 || print("seed $seed, $rounds rounds, $faults faults: " . json_encode($answers) . "\n");
getenv('TEST_VERBOSE') && fwrite(STDERR, "seed $seed, $rounds rounds, $faults faults, $unconfirmed releases without a wait, " . count($underWay) . " of them lost, $mostDescriptors descriptors, $memoryBefore to $memoryAfter kB: " . json_encode($answers) . "\n");
