<?php
/*
 * Each release stores data with its own code. Redis restarts from a dump, and the current code continues the work.
 *
 * Each part has write($socket, $holds), which returns what was written, and read($socket, $written, $holds).
 * $holds says that both versions know minimum holds and the other options of 1.1.0.
 */
declare(strict_types=1);

require __DIR__ . '/../versions.inc';

function check_stored(string $part, Version $writer, Version $reader): void
{
	$servers = array_map(fn () => RedisServer::start(), range(1, $part === 'quorum' ? 3 : 1));
	$socket = implode(',', array_column($servers, 'socket'));
	$settings = ['redislock.timeout' => '20', 'redislock.connect_timeout' => '20'];
	$holds = $writer->isAtLeast('1.1.0') && $reader->isAtLeast('1.1.0');
	try {
		$written = $writer->call(__DIR__ . "/$part.inc", 'write', [$socket, $holds], $settings);
		// A quorum quarantines a node that restarts, whatever it loads.
		if ($part !== 'quorum') {
			$servers[0]->connect()->must('SAVE');
			$servers[0]->restart();
		}
		$reader->call(__DIR__ . "/$part.inc", 'read', [$socket, $written, $holds], $settings);
	} catch (RuntimeException $problem) {
		check(false, "$part written by $writer->name: {$problem->getMessage()}");
	}
}

$current = Version::current();
foreach (Version::releases() as $release) {
	$parts = ['locks', 'quorum', 'fence_table', 'laravel', 'symfony'];
	foreach ($release->isAtLeast('1.1.0') ? [...$parts, 'holders'] : $parts as $part) {
		check_stored($part, $release, $current);
		// During a rolling update, and after a rollback, old workers read what new ones wrote.
		$release->isAtLeast('1.0.0') && check_stored($part, $current, $release);
	}
}
foreach (Version::releases('1.1.0') as $release) {
	check_stored('holders', $release, $current->onPolyfill());
}
// The extension and the packages are deployed separately, in either order.
foreach (Version::releases('1.0.0') as $release) {
	foreach (['laravel', 'symfony'] as $part) {
		check_stored($part, $release, $current->onExtensionOf($release));
		check_stored($part, $release, $release->onExtensionOf($current));
	}
}
finish();
