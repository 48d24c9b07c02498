<?php
/* What the constructor accepts works for the whole life of a session, on each deployment. */
declare(strict_types=1);

require __DIR__ . '/site.inc';
require __DIR__ . '/../../../tests/php/include/cluster.inc';
require __DIR__ . '/../../../tests/php/include/sentinel.inc';
if (!extension_loaded('redislock')) {
	require __DIR__ . '/polyfill.inc';
}

const DAY = 86400.0;
const SETTINGS = [
	['ttl' => 120.0, 'wait' => 30.0],
	['ttl' => 121.0],
	['ttl' => 31 * DAY, 'wait' => DAY],
	['wait' => DAY, 'renewFor' => 31 * DAY],
	['renewFor' => 60.0, 'verify' => false],
	['failOpen' => true],
	['wait' => 0.0, 'maxWaiters' => 0],
	['wait' => DAY, 'maxWaiters' => 1000],
	['ttl' => 31 * DAY, 'wait' => DAY, 'maxWaiters' => 1],
];

$store = RedisServer::start(tcp: true);
$deployments = ['one server' => $store->dsn()];
if (extension_loaded('redislock')) {
	$watched = new Watched(downAfter: 60_000);
	$cluster = new Cluster(options: ['cluster-node-timeout' => '60000']);
	$nodes = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
	$deployments += [
		'Sentinel' => $watched->dsn(query: 'replicas=1'),
		'cluster' => $cluster->dsn(),
		'quorum' => implode(',', array_map(fn ($node) => $node->dsn(), $nodes)),
	];
	(new RedisLock\Client($deployments['quorum'], timeout: 30.0))->initializeQuorum();
}

foreach ($deployments as $deployment => $dsn) {
	$client = new RedisLock\Client($dsn, timeout: 30.0);
	$site = new Site('plain', ['redislock.servers' => $dsn] + phpredis_on($store), workers: 1);
	// A release is not confirmed, and some of the settings do not wait.
	$get = function (?string $id, string $steps) use ($site, $client): Reply {
		$isFree = fn () => !$client->inspect(session_lock((string) $id))['held'];
		wait_until($isFree, 'the last request has released', 20.0);
		return $site->get($id, $steps);
	};
	foreach (SETTINGS as $settings) {
		$site->query = ['options' => json_encode($settings)];
		$what = "$deployment, {$site->query['options']}";
		if ($deployment === 'quorum' && (($settings['ttl'] ?? 0) > 120 || ($settings['maxWaiters'] ?? 0) > 0)) {
			contains("ValueError: The session lock's ", $get(null, 'add')->body, "$what: refused at once");
			$site->errors();
			continue;
		}
		$first = $get(null, 'add');
		$rotated = $get($first->cookie, 'add,reset,add,rotate,add');
		$login = $get($rotated->cookie, 'login,add');
		$bodies = [$first->body, $rotated->body, $login->body, $get($login->cookie, '')->body];
		same(['1', '3', '4', '4'], $bodies, "$what: new ids");
		same(true, $client->inspect(session_lock($rotated->cookie) . ':destroyed')['held'], "$what: the login's mark");
		same(['4', '0'], [$get($login->cookie, 'logout')->body, $get($login->cookie, '')->body], "$what: a logout");
		same('', $site->errors(), "$what: nothing is logged");

		$get($first->cookie, 'add,fatal');
		same('3', $get($first->cookie, '')->body, "$what: a fatal error saves and releases");
		same(1, substr_count($site->errors(), 'PHP '), "$what: and is the only error");

		if (($settings['maxWaiters'] ?? 0) > 0) {
			$held = $client->lock($name = session_lock($first->cookie), 100.0);
			$held->acquire(30.0);
			$waiter = $site->send($first->cookie, 'add');
			$permits = "$name:waiters:$settings[maxWaiters]";
			wait_until(fn () => $client->inspect($permits)['held'], 'it has a permit', 60.0);
			$held->release();
			same('4', $site->reply($waiter)->body, "$what: a wait");
		}
	}
}
finish();
