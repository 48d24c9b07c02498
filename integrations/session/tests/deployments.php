<?php
/* phpredis's handler and a Symfony application, with the default lease, on each kind of deployment. */
declare(strict_types=1);

require __DIR__ . '/site.inc';
require __DIR__ . '/../../../tests/php/include/cluster.inc';
require __DIR__ . '/../../../tests/php/include/sentinel.inc';

const LEASE = 5.0;

// No failover is wanted, however busy the machine is.
$server = RedisServer::start(tcp: true);
$watched = new Watched(downAfter: 60_000);
$cluster = new Cluster(options: ['cluster-node-timeout' => '60000']);
$hosts = fn (array $nodes) => 'redis:?' . implode('&', array_map(fn ($node) => "host[127.0.0.1:$node->port]", $nodes));
$deployments = [
	'one server' => [$server->tcpDsn(), phpredis_on($server), $server->tcpDsn()],
	// phpredis's handler cannot ask sentinels.
	'Sentinel' => [
		$watched->dsn(),
		phpredis_on($watched->master()),
		$hosts($watched->sentinels) . '&redis_sentinel=' . Watched::NAME,
	],
	'cluster' => [
		$cluster->dsn(),
		[
			'session.save_handler' => 'rediscluster',
			'session.save_path' => "seed[]=127.0.0.1:{$cluster->nodes[0]->port}&timeout=20&read_timeout=20",
		],
		$hosts($cluster->nodes) . '&redis_cluster=1',
	],
];

foreach ($deployments as $deployment => [$dsn, $phpredis, $symfonyDsn]) {
	$client = new RedisLock\Client($dsn, timeout: 30.0);
	putenv("REDIS_URL=$symfonyDsn");
	$config = [
		'framework' => ['session' => ['handler_id' => '%env(REDIS_URL)%']],
		'redislock' => ['dsn' => '%env(REDIS_URL)%', 'session' => true],
	];
	$sites = [
		"phpredis on $deployment" => new Site('plain', ['redislock.servers' => $dsn] + $phpredis, ['defaults' => 1]),
		"Symfony on $deployment" => new Site('symfony', query: ['config' => json_encode($config)]),
	];
	array_map(check_burst(...), $sites, array_keys($sites));

	// All at once, because each takes a lease.
	$running = [];
	foreach ($sites as $what => $site) {
		[$finish] = $site->pause($long = $site->visit(), 'add,pause');
		$behindLong = $site->send($long, 'add');
		[, $pid] = $site->pause($killed = $site->visit(), 'add,pause');
		send_signal($pid, 'KILL');
		between(0, LEASE, $client->inspect(session_lock($killed))['remaining'] ?? 0, "$what: a kill leaves one lease");
		$running[$what] = [$finish, $behindLong, $site->send($killed, 'add'), $long];
	}
	foreach ($running as $what => [, , $behindKilled]) {
		same('2', $sites[$what]->reply($behindKilled)->body, "$what: the killed worker's user goes on");
	}
	// The long requests began before the killed ones, whose leases have ended.
	foreach ($running as $what => [$finish, $behindLong, , $long]) {
		same('2', $finish()->body, "$what: a request outlasts its lease");
		same('3', $sites[$what]->reply($behindLong)->body, "$what: and is saved before the next");
		same('', $sites[$what]->errors(), "$what: nothing is logged");
	}
}
finish();
