--TEST--
redislock run acquires a vanished lock again, whichever minority of its quorum is silent
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php

require __DIR__ . '/lost_lock.inc';
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../quorum/quorum.inc';

$quorum = Quorum::start(5);
$small = Quorum::start(3);
[$silent, $late, $later] = array_map(FaultProxy::before(...), [$small->nodes[0], ...array_slice($quorum->nodes, 0, 2)]);
[, $a, $b] = array_map(fn (RedisServer $node) => $node->dsn(), $small->nodes);
$others = array_map(fn (RedisServer $node) => $node->dsn(), array_slice($quorum->nodes, 2));
$lists = [
	'first' => [$silent->dsn(), $a, $b],
	'second' => [$a, $silent->dsn(), $b],
	'third' => [$a, $b, $silent->dsn()],
	'two of five' => [$late->dsn(), $later->dsn(), ...$others],
];
// These two answer inspect(), and only fall silent at the question about evictions.
$late->onCommand('script', 'swallow', times: 0, contains: 'stats');
$later->onCommand('script', 'swallow', times: 0, contains: 'stats');

$tools = [];
foreach ($lists as $name => $list) {
	$tools[$name] = start_job(implode('?timeout=1,', $list) . '?timeout=1', $name, ttl: 18);
	(count($list) === 5 ? $quorum : $small)->waitHeld(count($list), $name);
}
$silent->onCommand('*', 'swallow', times: 0);
foreach ($tools as $name => $tool) {
	// Stop run, so that no renewal repairs the lock while it is being deleted.
	$tool->signal('STOP');
	array_map(fn (RedisServer $node) => forget_lock($node, $name), [...$quorum->nodes, ...$small->nodes]);
	$tool->signal('CONT');
}
foreach ($tools as $name => $tool) {
	$tool->until('so it was acquired again', 2);
	$tool->type("3\n");
	same(3, $tool->end()['status'], "$name: the job finishes");
}
$asked = array_filter($silent->log(), fn (array $entry) => str_contains($entry['words'][1] ?? '', 'stats'));
same([], $asked, 'run does not wait again for a node that has just been silent');
done();
--EXPECTF--
%d checks passed
