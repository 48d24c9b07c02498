<?php

/* A request whose LockingHandler is replaced ends before it uses a session without the lock. */

declare(strict_types=1);

require __DIR__ . '/site.inc';
if (!extension_loaded('redislock')) {
	require __DIR__ . '/polyfill.inc';
}

const REFUSAL = 'Uncaught LogicException: redislock/session: another session handler has replaced the LockingHandler';

$server = RedisServer::start(tcp: true);
$ini = ['redislock.servers' => $server->dsn()] + phpredis_on($server);
$sites = ['alone' => new Site('programs', $ini, workers: 1)];
$refused = ['one-line,object', 'one-line,subclass', 'one-line,one-line,object', 'decorated,object'];
$accepted = ['one-line,one-line', 'object,one-line', 'one-line,decorated', 'unregistered,object', 'kept,object,wrap'];
// Without the extension, we only notice that PHP drops the handler.
if (extension_loaded('redislock')) {
	$ini['auto_prepend_file'] = dirname(__DIR__) . '/prepend.php';
	$sites['beside prepend.php'] = new Site('programs', $ini, workers: 1);
	array_push($refused, 'kept,object', 'one-line,six-callbacks', 'lax,one-line,seven-callbacks');
	array_push($refused, 'one-line,ini-set', 'one-line,module', 'one-line,open,close,object');
	array_push($accepted, 'one-line,object,wrap', 'one-line,files', 'one-line,open,close,object,rename');
}
foreach ($sites as $where => $site) {
	foreach ($refused as $steps) {
		$reply = $site->get(null, "$steps,start,add,close");
		same([500, ''], [$reply->status, $reply->body], "$where: $steps: the page ends, and saves nothing");
		contains(REFUSAL, $site->errors(), "$where: $steps");
	}
	foreach ($accepted as $steps) {
		$reply = $site->get(null, "$steps,start,add,close");
		same([200, '[true,[]]'], [$reply->status, strtok($reply->body, ' ')], "$where: $steps {$site->errors()}");
	}
	if (extension_loaded('redislock')) {
		same(200, $site->get(null, 'one-line,object')->status, "$where: a page that starts no session");
		same(200, $site->get(null, 'one-line,object,peek')->status, "$where: a page that only reads it");
	}
}
finish();
