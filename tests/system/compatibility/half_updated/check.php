<?php

/*
 * A server has the current packages and CLI, but still an earlier extension or polyfill. Its worker stops with one
 * error that names both versions, and leaves the jobs to a worker that has been updated completely.
 */

declare(strict_types=1);

require __DIR__ . '/../versions.inc';
require __DIR__ . '/../api/tool.inc';

$current = Version::current();
$old = Version::release('2.4.0');
$settings = ['redislock.timeout' => '20', 'redislock.connect_timeout' => '20'];
$applications = ['laravel' => ['redislock', 'array'], 'symfony' => ['']];
foreach (['extension' => $old, 'polyfill' => $old->onPolyfill()] as $part => $locks) {
	foreach ($applications as $framework => $variants) {
		foreach ($variants as $variant) {
			$server = RedisServer::start();
			$call = fn (Version $version, string $function): mixed
				=> $version->call(__DIR__ . "/$framework.inc", $function, [$server->socket, $variant], $settings);
			$what = "$framework $variant on the old $part";
			$call($current, 'send');

			$seen = $call($current->withLocksOf($locks), 'work');
			same([0, 2], [$seen['started'], $seen['queued']], "$what: no job starts, and both stay queued");
			$isClear = preg_match("/redislock 3 need its $part .* has $old->name/", $seen['errors'][0] ?? '') === 1;
			check(count($seen['errors']) === 1 && $isClear, "$what: one clear error", errors: $seen['errors']);

			same(['started' => 2, 'queued' => 0, 'errors' => []], $call($current, 'work'), "$what: after the update");
		}
	}
}

[$status, $output] = run_tool($current->withLocksOf($old), RedisServer::start()->dsn(), 'run job echo started');
same(78, $status, 'the CLI refuses the old extension');
check(preg_match("/^redislock: .* needs version 3\\.x .* $old->name\\..*$/D", $output) === 1, 'why', output: $output);
finish();
