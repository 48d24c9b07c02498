<?php

/* Runs a copy of a login example on a Redis of its own. */

declare(strict_types=1);

require_once __DIR__ . '/../../php/include/server.inc';

/** Returns the client of the example, whose user "app" has the password "token". */
function client_of_login_example(string $code): RedisLock\Client
{
	static $server;
	$server = RedisServer::start();
	$server->connect()->must('ACL', 'SETUSER', 'app', 'on', '>token', '~*', '+@all');
	$code = preg_replace('/^\$dsn = .*/m', '$dsn = ' . var_export($server->dsn('app'), true) . ';', $code, -1, $count);
	if ($count !== 1 || str_contains($code, 'rediss://')) {
		throw new LogicException('The copy of the example would connect to another server.');
	}
	// In this namespace, the example finds the time() of the test.
	$code = str_replace(['declare(strict_types=1);', 'new RedisLock'], ['namespace Copy;', 'new \RedisLock'], $code);
	return eval("$code return \$client;");
}

/** Each of these acquisitions runs the login callback. */
function run_locked_jobs(RedisLock\Client $client): void
{
	foreach (range(1, 30) as $job) {
		$client->lock("job:$job", renewFor: 60)->synchronized(fn () => null);
	}
}
