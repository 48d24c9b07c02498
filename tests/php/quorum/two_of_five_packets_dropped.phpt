--TEST--
Quorum: the packets to two of five are dropped: everything works
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/../faults/namespace.inc';
if (namespace_command() === null) {
	echo 'skip no network namespace can be made here';
}
?>
--FILE--
<?php
require __DIR__ . '/gone.inc';
require __DIR__ . '/../faults/namespace.inc';
require __DIR__ . '/../include/timed.inc';

enter_namespace();

$quorum = Quorum::start(5, tcp: true);
$drop = fn (int ...$gone) => array_map(fn (int $i) => run_or_fail("iptables -A INPUT -p tcp --dport {$quorum->nodes[$i]->port} -j DROP"), $gone);
$mend = function (): void {
	require_dropped_packets();
	run_or_fail('iptables -F');
};
minority_gone('connections that are there', $quorum, [0, 3], fn () => $quorum->client(connectTimeout: 1.0, timeout: 1.0), fn () => $drop(0, 3), $mend, 12.0);

// A process that has never seen them.
$drop(2, 3);
never_seen('never seen', $quorum->dsns());
$mend();
done();
?>
--EXPECT--
19 checks passed
