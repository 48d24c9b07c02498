<?php
/*
 * Each release stores data with its own code. Redis restarts from a dump, and the current code continues the work.
 *
 * Each part has write($socket), which returns what was written, and read($socket, $written).
 */
declare(strict_types=1);

require __DIR__ . '/../versions.inc';

function check_stored(string $part, Version $writer, Version $reader): void
{
	$servers = array_map(fn () => RedisServer::start(), range(1, $part === 'quorum' ? 3 : 1));
	$socket = implode(',', array_column($servers, 'socket'));
	$settings = ['redislock.timeout' => '20', 'redislock.connect_timeout' => '20'];
	try {
		$written = $writer->call(__DIR__ . "/$part.inc", 'write', [$socket], $settings);
		// A quorum quarantines a node that restarts, whatever it loads.
		if ($part !== 'quorum') {
			$servers[0]->connect()->must('SAVE');
			$servers[0]->restart();
		}
		$reader->call(__DIR__ . "/$part.inc", 'read', [$socket, $written], $settings);
	} catch (RuntimeException $problem) {
		check(false, "$part written by $writer->name: {$problem->getMessage()}");
	}
}

[$last, $current] = [Version::lastRelease(), Version::current()];
foreach (['locks', 'quorum', 'fence_table', 'laravel', 'symfony'] as $part) {
	foreach (Version::releases() as $release) {
		check_stored($part, $release, $current);
	}
	// During a rolling update, and after a rollback, old workers read what new ones wrote.
	check_stored($part, $current, $last);
}
// The extension and the packages are deployed separately, in either order.
foreach (['laravel', 'symfony'] as $part) {
	check_stored($part, $last, $current->onExtensionOf($last));
	check_stored($part, $last, $last->onExtensionOf($current));
}
finish();
