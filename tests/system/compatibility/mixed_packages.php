<?php
/*
 * The framework packages of 1.2 and 1.3 accept any later redislock/pdo, and call its internal classes. Later ones
 * require their own minor version.
 */
declare(strict_types=1);

require __DIR__ . '/versions.inc';

$server = RedisServer::start();
$file = __DIR__ . '/later_pdo.inc';
$settings = ['redislock.timeout' => '20', 'redislock.connect_timeout' => '20'];
foreach (Version::releases('1.2.0') as $release) {
	if ($release->isAtLeast('1.4.0')) {
		break;
	}
	try {
		$members = $release->call($file, 'members_in_use');
		$release->call($file, 'use_later_pdo', [Version::current()->tree, $members, $server->socket], $settings);
	} catch (RuntimeException $problem) {
		check(false, "$release->name with today's redislock/pdo: {$problem->getMessage()}");
	}
}
finish();
