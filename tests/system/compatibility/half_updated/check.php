<?php

/*
 * A server has the current packages and CLI, but still an earlier extension or polyfill. With that of 2.0, its worker
 * stops with one error that names both versions, and leaves the jobs to a worker that has been updated completely. That
 * of the last release has all that the packages need, so the jobs run.
 */

declare(strict_types=1);

require __DIR__ . '/../versions.inc';
require __DIR__ . '/../api/tool.inc';

$current = Version::current();
$old = Version::release('2.0.0');
$last = Version::lastRelease();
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
			$isClear = preg_match("/redislock 2 need its $part .* has $old->name/", $seen['errors'][0] ?? '') === 1;
			check(count($seen['errors']) === 1 && $isClear, "$what: one clear error", errors: $seen['errors']);

			same(['started' => 2, 'queued' => 0, 'errors' => []], $call($current, 'work'), "$what: after the update");

			$call($current, 'send');
			$seen = $call($current->withLocksOf($part === 'polyfill' ? $last->onPolyfill() : $last), 'work');
			same(['started' => 2, 'queued' => 0, 'errors' => []], $seen, "$framework $variant on the last $part");
		}
	}
}

[$status, $output] = run_tool($current->withLocksOf($old), RedisServer::start()->dsn(), 'run job echo started');
same(78, $status, 'the CLI refuses the old extension');
check(preg_match("/^redislock: .* needs version 2\\.x .* $old->name\\..*$/D", $output) === 1, 'why', output: $output);
finish();
