--TEST--
Quorum: scripts declare their keys, also in the batches of a set, and do without an optional key that an ACL refuses
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/quorum.inc';
require __DIR__ . '/../include/declared_keys.inc';

$quorum = Quorum::start(3);
$client = $quorum->client(timeout: 30.0);
$quorum->warmUp($client);
$monitors = array_map(fn (RedisServer $node) => new KeyMonitor($node, $quorum->prefix), $quorum->nodes);

/** @return array<string, RedisLock|RedisLock\LockSet> */
function kinds(RedisLock\Client $client, string $name): array
{
	return [
		'lock' => $client->lock("$name-lock", 60.0, label: 'import'),
		'set' => $client->locks(["$name-set", "$name-b", "$name-c"], 60.0, label: 'import'),
	];
}

foreach (kinds($client, 'job') as $kind => $holder) {
	// The nodes disagree on the fence, so that it has to be raised.
	foreach ([0, 1, 2] as $node) {
		$ahead = (string) ((time() + 10 + $node) * 1_000_000);
		$quorum->look($node)->must('SET', side_key("{$quorum->prefix}job-$kind", 'fence'), $ahead);
	}
	check($holder->acquire() !== null, "$kind: acquired");
	$quorum->waitHeld(3, "job-$kind");
	same(true, $holder->renew(), "$kind: renewed");
	same('import', $client->inspect("job-$kind", details: true)['details']['label'], "$kind: has its details");
	same(true, $holder->release(), "$kind: released");
	$quorum->waitHeld(0, "job-$kind");
	foreach ($monitors as $node => $monitor) {
		$used = $monitor->used();
		same([], $used['undeclared'], "$kind: every key is declared on node $node");
		check(in_array('details', $used['declared'], true), "$kind: also the details");
	}
}

foreach (['lock', 'set'] as $kind) {
	// A user for each kind, because a client remembers the refusal.
	$keys = ["~$quorum->prefix*", '~*:fence', '~*:wa??', '~' . $quorum->nodeKey()];
	foreach ($quorum->all() as $node) {
		$quorum->look($node)->must('ACL', 'SETUSER', $kind, 'on', '>secret', '+@all', ...$keys);
	}
	$limited = new RedisLock\Client($quorum->dsns("$kind:secret"), $quorum->prefix, 30.0, 30.0);
	$holder = kinds($limited, 'limited')[$kind];
	same([true, true], [$holder->acquire() !== null, $holder->renew()], "$kind: held without the optional keys");
	same(null, $client->lock("limited-$kind")->acquire(), "$kind: and excludes others");
	same(true, $holder->release(), "$kind: released");
	$quorum->waitHeld(0, "limited-$kind");
}
done();
--EXPECT--
26 checks passed
