<?php

/*
 * Follows the manual's procedures for Redis beside a held lock and a queue, and then restarts and fails over.
 * The commands and their order come from the pages, so a harmful change to a page fails here. It also gives the blocks
 * that Blocks::SCENES lists to the real programs, with Debian's stock files.
 *
 *   php run.php DOCS [SCENE]
 *
 * DOCS is the manual's folder, which may also be that of an older version. TEST_PHP_EXTRA_ARGS has the options of PHP.
 * name_system_in_use in scripts/lib/docs.sh provides the rest: TEST_STOCK, TEST_PROMTOOL and a PostgreSQL.
 */

declare(strict_types=1);

define('ROOT', dirname(__DIR__, 4));

require ROOT . '/tests/php/include/process.inc';
require ROOT . '/tests/php/include/sentinel.inc';
require ROOT . '/tests/php/faults/fpm.inc';
require __DIR__ . '/Application.php';
require __DIR__ . '/Blocks.php';
require __DIR__ . '/Machine.php';
require __DIR__ . '/Stock.php';
require __DIR__ . '/Section.php';
require __DIR__ . '/System.php';
require __DIR__ . '/scenes.php';
require __DIR__ . '/stock_databases.php';
require __DIR__ . '/stock_hosts.php';
require __DIR__ . '/stock_redis.php';

$docs = $argv[1];
$scenes = [
	['replicas', 'operations/failover.md', 'Partitioned masters'],
	['password', 'reference/configuration.md', 'Rotating credentials'],
	['move', 'operations/redis-setup.md', 'Moving to another server'],
	['first_password', 'operations/redis-setup.md', 'Adding a password'],
	['acl_user', 'operations/redis-setup.md', 'ACL permissions'],
	['breaking_a_lock', 'troubleshooting.md', 'Breaking a lock'],
];
// A checklist that names a setting, instead of linking to its procedure, must be safe to follow by itself.
foreach (glob("$docs/{operations/README,*/production}.md", GLOB_BRACE) as $checklist) {
	$page = substr($checklist, strlen("$docs/"));
	preg_match_all('/^#+ (.*)/m', preg_replace('/^```.*?^```/ms', '', file_get_contents($checklist)), $headings);
	foreach ($headings[1] as $heading) {
		$section = new Section($docs, $page, $heading);
		foreach (['persistence' => 'appendonly', 'eviction' => 'maxmemory-policy'] as $scene => $setting) {
			if (str_contains($section->text, $setting)) {
				$scenes[] = [$scene, $page, $heading];
			}
		}
	}
}
foreach (isset($argv[2]) ? [] : ['persistence', 'eviction'] as $procedure) {
	$scene = [$procedure, 'operations/README.md', '1. Prepare Redis'];
	check(in_array($scene, $scenes, true), "the checklist has the steps for $procedure");
}

foreach ($scenes as [$scene, $page, $heading]) {
	if ($scene !== ($argv[2] ?? $scene)) {
		continue;
	}
	try {
		$scene("$scene in $page", new Section($docs, $page, $heading));
	} catch (Throwable $thrown) {
		check(false, "$scene in $page: " . $thrown->getMessage());
	}
	// The servers of a scene end with its objects.
	gc_collect_cycles();
}
$blocks = new Blocks($docs);
foreach (Blocks::SCENES as $scene => $texts) {
	if ($scene !== ($argv[2] ?? $scene)) {
		continue;
	}
	try {
		$scene(...array_map($blocks->find(...), $texts));
	} catch (Throwable $thrown) {
		check(false, "$scene: " . $thrown->getMessage());
	}
	gc_collect_cycles();
}
done();
exit(Checks::$failed === 0 && Checks::$passed > 0 ? 0 : 1);
