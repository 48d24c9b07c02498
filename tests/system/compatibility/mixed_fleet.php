<?php
/* A worker of the last release and a current one share each kind of lock, in both roles, on each kind of deployment. */
declare(strict_types=1);

require __DIR__ . '/versions.inc';
require_once __DIR__ . '/../../php/include/cluster.inc';
require_once __DIR__ . '/../../php/include/sentinel.inc';

/** How each kind is created and acquired. Two holders of "permits" need more than the semaphore has. */
const KINDS = [
	'lock' => ['lock("a", 120.0)', 'acquire'],
	'renewing lock' => ['lock("a", 100.0, renewFor: 120.0)', 'acquire'],
	'set' => ['locks(["b", "a"], 120.0)', 'acquire'],
	'reader' => ['lock("a", 120.0)', 'acquireRead'],
	'permits' => ['semaphore("a", 3, 120.0, 2)', 'acquire'],
	'one permit' => ['semaphore("a", 3, 120.0)', 'acquire'],
];
const SHARING = ['reader, reader', 'permits, one permit', 'one permit, permits', 'one permit, one permit'];

/** A worker that evaluates each expression it is sent. */
function peer(Version $version, string $dsn): Worker
{
	return $version->worker(<<<'PHP'
		$client = new RedisLock\Client($argument, 'test:', 20.0, 20.0);
		while (true) {
			tell(eval('return ' . hear() . ';'));
		}
		PHP, $dsn);
}

function take(string $kind, float $wait = 0.0): string
{
	[$create, $method] = KINDS[$kind];
	return "(\$lock = \$client->$create)->$method($wait)" . ($kind === 'set' ? '["a"] ?? null' : '');
}

function check_exclusion(Worker $holder, Worker $other, string $held, string $wanted, ?Closure $blocked, string $what)
{
	$first = $holder->ask(take($held, 60.0));
	check($first > 0, "$what: acquired");
	same(true, $holder->ask('$lock->renew()'), "$what: renewed");
	$second = $other->ask(take($wanted));
	same(in_array("$held, $wanted", SHARING, true), $second !== null, "$what: both hold it");
	if ($second === null) {
		$other->tell(take($wanted, 60.0));
		if ($blocked !== null) {
			wait_until(fn () => $blocked() === 1, "$what: queued");
		}
	}
	same(true, $holder->ask('$lock->release()'), "$what: released");
	$second ??= $other->hear();
	check($second > $first, "$what: the fence grows", first: $first, second: $second);
	same(true, $other->ask('$lock->release()'), "$what: the second holder releases");
}

function check_transfer(Worker $from, Worker $to, string $kind, string $what): void
{
	$fence = $from->ask(take($kind, 60.0));
	$token = var_export($from->ask('$lock->detach()'), true);
	$attached = $to->ask('($lock = $client->' . KINDS[$kind][0] . ")->attach($token)");
	check($fence > 0 && $attached > $fence, "$what: attaches a $kind", fence: $fence, attached: $attached);
	same(true, $to->ask('$lock->renew() && $lock->release()'), "$what: renews and releases it");
}

function check_upgrade(Worker $writer, Worker $reader, string $what): void
{
	check($writer->ask(take('reader', 60.0)) > 0 && $reader->ask(take('reader')) > 0, "$what: both read");
	same(null, $writer->ask('$lock->upgrade()'), "$what: no upgrade beside a reader");
	same(true, $reader->ask('$lock->release()'), "$what: the reader leaves");
	check($writer->ask('$lock->upgrade()') > 0, "$what: upgraded");
	same(null, $reader->ask(take('reader')), "$what: no reader beside a writer");
	check($writer->ask('$lock->downgrade()') > 0 && $reader->ask(take('reader', 60.0)) > 0, "$what: downgraded");
	same([true, true], [$writer->ask('$lock->release()'), $reader->ask('$lock->release()')], "$what: both leave");

	$downgraded = '($lock = $client->lock("a", 100.0))->acquire(60.0, "same") && $lock->downgrade()';
	foreach (['', ' && $lock->upgrade()'] as $then) {
		same('same', $writer->ask("$downgraded$then ? \$lock->detach() : null"), "$what: a chosen token$then");
		same(null, $reader->ask(take('lock')), "$what: keeps a writer out$then");
		$attaches = '$lock->attach("same") && $lock->renew() && $lock->release()';
		same(true, $reader->ask($attaches), "$what: and can be attached to$then");
	}
}

/** Background renewal notices that the other version has taken over, and leaves the new holder alone. */
function check_takeover(Worker $loser, Worker $winner, string $what): void
{
	check($loser->ask('($lock = $client->lock("a", 1.0, renewFor: 120.0))->acquire(60.0)') > 0, "$what: renews");
	$winner->ask('$client->forceRelease("a")');
	check($winner->ask(take('lock', 60.0)) > 0, "$what: takes over");
	wait_until(fn () => !$loser->ask('$lock->isHeld()'), "$what: the loss is noticed");
	same(false, $loser->ask('$lock->release()'), "$what: the loser releases nothing");
	check($winner->ask('$client->inspect("a")["remaining"]') > 2.0, "$what: the new lease is not shortened");
	same(true, $winner->ask('$lock->release()'), "$what: the winner still had it");
}

/** $other respects a minimum hold of $holder, and is never shown with an earlier holder's details. */
function check_holder(Worker $other, Worker $holder, array $kinds, string $what): void
{
	foreach (array_intersect($kinds, ['lock', 'set', 'reader', 'permits']) as $kind) {
		$isHeld = $holder->ask(take($kind, 60.0)) > 0 && $holder->ask('$lock->release(minHold: 600.0)');
		check($isHeld, "$what: $kind is held");
		same(null, $other->ask(take($kind === 'reader' ? 'lock' : $kind)), "$what: a $kind's hold keeps it out");
		$forced = $other->ask('[$client->forceRelease("a"), $client->forceRelease("b")][0]');
		same(true, $forced, "$what: it ends the hold");
	}
	$label = '(($seen = $client->inspect("c", true))["holders"][0] ?? $seen)["details"]["label"] ?? null';
	$again = ' && $lock->acquire(60.0, "same")';
	$takeovers = [
		'$client->release("c", "same")' . $again,
		'$client->forceRelease("c")' . $again,
		'$lock->attach("same")',
	];
	$cases = array_map(fn ($takeover) => [$takeover, ''], $takeovers);
	if (in_array('reader', $kinds, true)) {
		$cases[] = [$takeovers[1], ' && $lock->downgrade()'];
	}
	foreach ($cases as [$takeover, $then]) {
		same(true, $holder->ask('($lock = $client->lock("c", 100.0, false, label: "one"))' . $again . $then), $what);
		$other->ask('$client->renew("c", "same", 110.0)');
		same('one', $holder->ask($label), "$what: the details survive its renewal");
		same(true, $other->ask("(\$lock = \$client->lock('c', 120.0)) && $takeover$then"), "$what: $takeover");
		$holder->ask('$lock->renew()');
		same(null, $holder->ask($label), "$what: no details after $takeover$then");
		$other->ask('$client->forceRelease("c")');
	}
}

/** Waiters of both versions get tickets in one queue, and each version admits the other's in order of arrival. */
function check_tickets(Version $one, Version $two): void
{
	foreach ([['reader', 'lock', 'reader', 'lock'], ['permits', 'permits', 'permits', 'permits']] as $kinds) {
		$what = "tickets behind the $kinds[0] of $one->name, beside $two->name";
		$server = RedisServer::start();
		$redis = $server->connect();
		$peers = array_map(fn ($version) => peer($version, $server->dsn()), [$one, $two, $one, $two]);
		$fences = [$peers[0]->ask(take($kinds[0]))];
		foreach ([1, 2, 3] as $place) {
			$peers[$place]->tell('[' . take($kinds[$place], 60.0) . ', $lock->release()][0]');
			$entries = fn () => $redis->must('ZRANGE', '{test:a}:redislock:queue', 0, -1);
			wait_until(fn () => count(preg_grep('/^\d+ \d+ \d+$/', $entries())) === $place, "$what: $place wait");
		}
		same(true, $peers[0]->ask('$lock->release()'), "$what: released");
		foreach ([1, 2, 3] as $place) {
			$fences[] = $peers[$place]->hear();
			check($fences[$place] > $fences[$place - 1], "$what: waiter $place is next", fences: $fences);
		}
	}
}

/** Waiters of both versions compete for one lock. None waits in vain, and the holders follow each other. */
function check_contention(string $dsn, array $versions, string $what): void
{
	$history = tempnam(sys_get_temp_dir(), 'history');
	$workers = array_map(fn ($version) => $version->worker(<<<'PHP'
		[$dsn, $history] = $argument;
		$lock = (new RedisLock\Client($dsn, 'test:', 20.0, 20.0))->lock('hot', 120.0);
		ready();
		for ($turns = 0; $turns < 40 && ($fence = $lock->acquire(60.0)) !== null; $turns++) {
			file_put_contents($history, "$fence\n", FILE_APPEND);
			usleep(500);
			file_put_contents($history, "$fence\n", FILE_APPEND);
			$lock->release(confirm: $turns % 2 === 0);
			// Some releases then find no waiter.
			usleep($turns % 8 * 1000);
		}
		tell($turns);
		PHP, [$dsn, $history]), [...$versions, ...$versions]);
	start_together($workers);
	same([40, 40, 40, 40], array_map(fn ($worker) => $worker->hear(), $workers), "$what: each has had its turns");
	$fences = $sorted = array_map(intval(...), file($history));
	unlink($history);
	sort($sorted);
	same([$sorted, 160], [$fences, count(array_unique($fences))], "$what: one holder at a time, with rising fences");
}

/** @param ?RespConnection $master where waiters queue; a quorum has no queue */
function check_fleet(string $where, string $dsn, ?RespConnection $master, array $versions, array $kinds): void
{
	$peers = array_map(fn ($version) => peer($version, $dsn), $versions);
	$blocked = $master === null ? null : fn () => (int) $master->info('clients')['blocked_clients'];
	foreach ([[0, 1], [1, 0]] as [$one, $two]) {
		$what = "$where, {$versions[$one]->name} then {$versions[$two]->name}";
		foreach ($kinds as $held) {
			foreach ($kinds as $wanted) {
				// One name is never both a shared lock and a semaphore.
				if (!preg_match('/reader.*permit|permit.*reader/', $pair = "$held, $wanted")) {
					check_exclusion($peers[$one], $peers[$two], $held, $wanted, $blocked, "$what: $pair");
				}
			}
		}
		foreach (array_intersect($kinds, ['lock', 'permits']) as $kind) {
			check_transfer($peers[$one], $peers[$two], $kind, $what);
		}
		if (in_array('reader', $kinds, true)) {
			check_upgrade($peers[$one], $peers[$two], $what);
		}
		if (in_array('renewing lock', $kinds, true)) {
			check_takeover($peers[$one], $peers[$two], $what);
		}
		check_holder($peers[$one], $peers[$two], $kinds, $what);
	}
	check_contention($dsn, $versions, "$where, {$versions[0]->name} beside {$versions[1]->name}");
}

$old = Version::lastRelease();
$new = Version::current();
$all = array_keys(KINDS);

$server = RedisServer::start();
check_fleet('one server', $server->dsn(), $server->connect(), [$old, $new], $all);
foreach ([[$old->onPolyfill(), $new], [$old, $new->onPolyfill()]] as $versions) {
	check_fleet('one server', $server->dsn(), $server->connect(), $versions, array_diff($all, ['renewing lock']));
}
check_tickets($old, $new);
check_tickets($new, $old);

$nodes = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
$quorum = implode(',', array_map(fn ($node) => $node->dsn(), $nodes));
peer($old, $quorum)->ask('$client->initializeQuorum()');
check_fleet('quorum', $quorum, null, [$old, $new], ['lock', 'renewing lock', 'set']);

// A busy machine must not cause a failover, which may lose a lock.
$cluster = new Cluster();
foreach ($cluster->nodes as $node) {
	$node->connect()->must('CONFIG', 'SET', 'cluster-node-timeout', 60_000);
}
check_fleet('cluster', $cluster->dsn(), $cluster->connect('test:a'), [$old, $new], $all);

$watched = new Watched();
foreach ($watched->sentinels as $sentinel) {
	$sentinel->connect()->must('SENTINEL', 'SET', Watched::NAME, 'down-after-milliseconds', 60_000);
}
check_fleet('Sentinel', $watched->dsn(), $watched->master()->connect(), [$old, $new], $all);
finish();
