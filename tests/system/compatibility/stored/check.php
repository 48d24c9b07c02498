<?php
/*
 * Each release stores data with its own code. Redis restarts from a dump, and the current code continues the work.
 *
 * Each part has write($socket, $holds), which returns what was written, and read($socket, $written, $holds).
 * $holds says that the writer knows minimum holds and the other options of 1.1.0.
 */
declare(strict_types=1);

require __DIR__ . '/../versions.inc';

/** Each with the first release that stores it. */
const PARTS = [
	'locks' => '0',
	'quorum' => '0',
	'fence_table' => '0',
	'laravel' => '0',
	'requeued' => '0',
	'symfony' => '0',
	'holders' => '1.1.0',
	'symfony_keys' => '1.1.0',
	'quorum_copy' => '1.2.0',
	'fence_by_prefix' => '1.2.0',
	'once' => '1.3.0',
	'skipped_event' => '1.6.1',
	'symfony_list' => '3.1.0',
];

function check_stored(string $part, Version $writer, Version $reader): void
{
	$isQuorum = str_starts_with($part, 'quorum');
	$servers = array_map(fn () => RedisServer::start(), range(1, $isQuorum ? 3 : 1));
	$socket = implode(',', array_column($servers, 'socket'));
	$settings = ['redislock.timeout' => '20', 'redislock.connect_timeout' => '20'];
	$holds = $writer->isAtLeast('1.1.0');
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
foreach (preg_grep('/' . getenv('TEST_PARTS') . '/', array_keys(PARTS)) as $part) {
	foreach (Version::releases() as $release) {
		if ($release->isAtLeast(PARTS[$part])) {
			check_stored($part, $release, $current);
			if ($part === 'holders') {
				check_stored($part, $release, $current->onPolyfill());
			}
		}
	}
	// During a rolling update, and after a rollback, its workers read what current ones wrote.
	check_stored($part, $current, Version::lastRelease());
}
echo 'written by ', implode(', ', array_column(Version::releases(), 'name')), ': ';
finish();
