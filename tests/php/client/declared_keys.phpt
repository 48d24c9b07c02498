--TEST--
Scripts declare every key that a client can know, and an ACL that refuses an optional key costs only the details
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/declared_keys.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
$client = $server->client('test:', timeout: 30.0);
$monitor = new KeyMonitor($server, 'test:');

/** @return array<string, array{object, Closure}> a holder of each kind, and the method that acquires it */
function kinds(RedisLock\Client $client, string $name, ?string $label): array
{
	$lock = $client->lock($name, 60.0, label: $label);
	$set = $client->locks([$name, "$name-b"], 60.0, label: $label);
	$permits = $client->semaphore($name, 2, 60.0, weight: 2, label: $label);
	return [
		'lock' => [$lock, $lock->acquire(...)],
		'set' => [$set, $set->acquire(...)],
		'reader' => [$lock, $lock->acquireRead(...)],
		'semaphore' => [$permits, $permits->acquire(...)],
	];
}

foreach ([['job', null], ['job', 'import'], ['user:{a}', 'import']] as [$name, $label]) {
	foreach (kinds($client, $name, $label) as $kind => [$holder, $acquire]) {
		$what = "$kind $name, label " . show($label);
		same([true, true], [$acquire() !== null, $holder->renew(90.0)], "$what: held");
		same(null, $client->lock($name)->acquire(), "$what: excludes others");
		same(true, $holder->release(), "$what: released");
		$used = $monitor->used();
		same([], $used['undeclared'], "$what: every key is declared");
		same($label !== null, preg_grep('/^details/', $used['declared']) !== [], "$what: details only with a label");
	}
}

// The details move between the key of the lock and that of the permit.
$lock = $client->lock('turning', 60.0, label: 'import');
check($lock->acquire() > 0, 'a writer');
$monitor->used();
foreach (['downgrade', 'upgrade'] as $turn) {
	check($lock->$turn() > 0, "$turn: done");
	$used = $monitor->used();
	same([], $used['undeclared'], "$turn: every key is declared");
	same([], array_diff(['details', 'details.*'], $used['declared']), "$turn: also both keys of the details");
}
$lock->release();

// With a chosen owner token, the scripts also use the record of the last downgrade or upgrade.
foreach ([[null, 0.0], ['import', 0.0], ['import', 90.0]] as [$label, $hold]) {
	$lock = $client->lock($name = "chosen $label $hold", 60.0, label: $label);
	$lock->acquire(token: 'web');
	$monitor->used();
	$worked = [$lock->downgrade() > 0, $lock->upgrade() > 0, $lock->downgrade() > 0, $lock->renew()];
	same([true, true, true, true, true], [...$worked, $lock->release(minHold: $hold)], "$name: each call works");
	same([], $monitor->used()['undeclared'], "$name: every key is declared");
}

// After a lost upgrade(), the object counts as a reader, and the scripts read the last fencing token too.
$proxy = FaultProxy::before($server);
$proxied = new RedisLock\Client($proxy->dsn(), 'test:', timeout: 30.0, retryFor: 0.0);
foreach ([0.0, 90.0] as $hold) {
	$lock = $proxied->lock("uncertain $hold", 60.0, label: 'import');
	$lock->acquire(token: 'web');
	$lock->downgrade();
	$proxy->onReply('script', 'cut', times: 0);
	throws(RedisLock\UncertainException::class, $lock->upgrade(...), "hold $hold: the reply is lost");
	$proxy->clear();
	$monitor->used();
	$seen = [$lock->renew(), $lock->release(minHold: $hold), $monitor->used()['undeclared']];
	same([true, true, []], $seen, "hold $hold: every key is declared");
}

// The ACL allows every key but the details.
$redis = $server->connect();
$keys = array_map(fn (string $kind) => "~{test:*}:redislock:$kind", ['fence', 'wa*', 'holders', 'queue', 'deadlines']);
foreach (['lock', 'set', 'reader', 'semaphore'] as $kind) {
	// A user for each kind, because a client remembers the refusal.
	$redis->must('ACL', 'SETUSER', $kind, 'on', '>secret', '+@all', '~test:*', ...$keys);
	$limited = new RedisLock\Client($server->dsn("$kind:secret"), 'test:', timeout: 30.0);
	[$holder, $acquire] = kinds($limited, "limited-$kind", 'import')[$kind];
	same([true, true], [$acquire() !== null, $holder->renew(90.0)], "$kind: held without the optional keys");
	same(null, $client->lock("limited-$kind")->acquire(), "$kind: and excludes others");
	if ($kind === 'set') {
		$holder->release();
	} else {
		$holder->release(confirm: false);
	}
	wait_until(fn () => !$client->inspect("limited-$kind")['held'], "$kind: a release whose answer is not read works");
}
done();
--EXPECT--
85 checks passed
