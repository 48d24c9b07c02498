--TEST--
Quorum: two of five are killed, stopped (SIGSTOP) or swallow everything: everything works
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/gone.inc';
require __DIR__ . '/../include/timed.inc';

$ways = [
	'killed' => [
		fn (Quorum $quorum, array $gone) => $quorum->kill(...$gone),
		function (Quorum $quorum, array $gone): void {
			$quorum->boot(...$gone);
			// They have lost their memory, and sit out. See memory_loss.phpt.
			array_map($quorum->endSitOut(...), $gone);
		},
	],
	'stopped' => [fn (Quorum $quorum, array $gone) => $quorum->stop(...$gone), fn (Quorum $quorum, array $gone) => $quorum->cont(...$gone)],
];
foreach ($ways as $way => [$break, $mend]) {
	foreach ([false, true] as $tcp) {
		$quorum = Quorum::start(5, $tcp);
		foreach ([[3, 4], [0, $tcp ? 1 : 2]] as $gone) {
			minority_gone(
				"$way, " . ($tcp ? 'TCP, ' : 'unix sockets, ') . implode(' and ', $gone),
				$quorum,
				$gone,
				fn () => $quorum->client(connectTimeout: LONG, timeout: LONG),
				fn () => $break($quorum, $gone),
				fn () => $mend($quorum, $gone),
			);
		}
	}
}
$quorum = Quorum::start(5, tcp: true);
$quorum->kill(1, 3);
never_seen('refused from the beginning', $quorum->dsns());

$quorum = Quorum::start(5);
$proxies = [1 => FaultProxy::before($quorum->nodes[1], tcp: true), 4 => FaultProxy::before($quorum->nodes[4], tcp: true)];
$dsns = array_replace($quorum->dsns(), array_map(fn (FaultProxy $proxy) => $proxy->tcpDsn(), $proxies));
$swallow = fn () => array_map(fn (FaultProxy $proxy) => [$proxy->onCommand('*', 'swallow', times: 0), $proxy->onConnect('ignore', times: 0, optional: true)], $proxies);
minority_gone(
	'connections that lead nowhere',
	$quorum,
	[1, 4],
	fn () => new RedisLock\Client($dsns, $quorum->prefix, connectTimeout: 1.0, timeout: 1.0),
	$swallow,
	fn () => array_map(fn (FaultProxy $proxy) => $proxy->clear(), $proxies),
	5.0,
);
array_map(fn (FaultProxy $proxy) => $proxy->onConnect('ignore', times: 0), $proxies);
never_seen('swallowed from the beginning', $dsns);
done();
?>
--EXPECT--
150 checks passed
