<?php

/*
 * Servers with different key prefixes share a fence table, in each pair of the last release and the current code.
 * The second one works in the middle of the first one's turn. A renamed application rejects the stale write of its old
 * name, while two tenants both commit.
 */

declare(strict_types=1);

require __DIR__ . '/../versions.inc';

/**
 * Each server has its own Redis, as if the first had lost its lock, so that only the fence table can tell.
 *
 * @param array{Version, string, ?string} $first the version, the application's name and the tenant
 * @param array{Version, string, ?string} $second the same
 * @return list<string> how the work of each has ended
 */
function overlap(string $framework, array $first, array $second): array
{
	static $servers = null;
	$servers ??= [RedisServer::start(), RedisServer::start()];
	$settings = ['redislock.timeout' => '20', 'redislock.connect_timeout' => '20'];
	$workers = [];
	foreach ([$first, $second] as $index => [$version, $name, $tenant]) {
		$arguments = [$servers[$index]->socket, getenv('TEST_WORK') . "/$framework.sqlite", $name, $tenant];
		$code = 'require $argument[0]; tell(work(...$argument[1]));';
		$workers[] = $worker = $version->worker($code, [__DIR__ . "/$framework.inc", $arguments], $settings);
		same('has read', $worker->hear(), 'the work begins');
	}
	return array_reverse([$workers[1]->ask('write'), $workers[0]->ask('write')]);
}

$versions = [Version::lastRelease(), Version::current()];
foreach (['laravel', 'symfony'] as $framework) {
	$versions[0]->call(__DIR__ . '/work.inc', 'create_tables', [getenv('TEST_WORK') . "/$framework.sqlite"]);
	foreach ($versions as $first) {
		foreach ($versions as $second) {
			$cases = [
				'one tenant' => ['rejected', ['shop', 'a'], ['shop', 'a']],
				'two tenants' => ['committed', ['shop', 'a'], ['shop', 'b']],
			];
			// Two workers of 2.1.0 take each other for tenants.
			if ($first->name !== '2.1.0' || $second->name !== '2.1.0') {
				$cases['a new name'] = ['rejected', ['shop', null], ['store', null]];
			}
			foreach ($cases as $what => [$expected, $one, $other]) {
				$seen = overlap($framework, [$first, ...$one], [$second, ...$other]);
				same([$expected, 'committed'], $seen, "$framework, $what: $second->name overtakes $first->name");
			}
		}
	}
}
finish();
