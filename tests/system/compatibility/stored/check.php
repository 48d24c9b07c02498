<?php
/*
 * Each release stores data with its own code. Redis restarts from a dump, and the current code continues the work.
 *
 * Each part has write($socket, $holds), which returns what was written, and read($socket, $written, $holds).
 * $holds says that both versions know minimum holds and the other options of 1.1.0.
 */
declare(strict_types=1);

require __DIR__ . '/../versions.inc';

/** Each with the first release that stores it. */
const PARTS = [
	'locks' => '0',
	'quorum' => '0',
	'fence_table' => '0',
	'laravel' => '0',
	'symfony' => '0',
	'holders' => '1.1.0',
	'quorum_copy' => '1.2.0',
	'fence_by_prefix' => '1.2.0',
	'once' => '1.3.0',
	'requeued' => '1.9.3',
];

function check_stored(string $part, Version $writer, Version $reader): void
{
	$isQuorum = str_starts_with($part, 'quorum');
	$servers = array_map(fn () => RedisServer::start(), range(1, $isQuorum ? 3 : 1));
	$socket = implode(',', array_column($servers, 'socket'));
	$settings = ['redislock.timeout' => '20', 'redislock.connect_timeout' => '20'];
	$holds = $writer->isAtLeast('1.1.0') && $reader->isAtLeast('1.1.0');
	try {
		$written = $writer->call(__DIR__ . "/$part.inc", 'write', [$socket, $holds], $settings);
		// A quorum quarantines a node that restarts, whatever it loads.
		if (!$isQuorum) {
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
	foreach (array_keys(array_filter(PARTS, $release->isAtLeast(...))) as $part) {
		check_stored($part, $release, $current);
		// During a rolling update, and after a rollback, old workers read what new ones wrote.
		if ($release->isAtLeast('1.0.0')) {
			check_stored($part, $current, $release);
		}
	}
}
foreach (Version::releases('1.1.0') as $release) {
	check_stored('holders', $release, $current->onPolyfill());
}
finish();
