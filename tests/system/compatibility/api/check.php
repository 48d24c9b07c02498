<?php
/* Compares the surface of the working tree with that of the last release. */
declare(strict_types=1);

require __DIR__ . '/../versions.inc';
require __DIR__ . '/rules.inc';
require __DIR__ . '/tool.inc';

function surfaces(Version $version): array
{
	$library = __DIR__ . '/library.inc';
	$settings = ['redislock.stats_groups' => '1', 'redislock.timeout' => '20', 'redislock.connect_timeout' => '20'];
	return [
		'extension' => $version->call($library, 'describe_extension', settings: $settings),
		'polyfill' => $version->onPolyfill()->call($library, 'describe_polyfill', settings: $settings),
		'packages' => $version->call($library, 'describe_packages', [Version::lastRelease()->tree], $settings),
		'tool' => describe_tool($version),
	];
}

$current = surfaces(Version::current());

// A description that comes out empty would let every change pass.
$samples = [
	'extension' => ['RedisLock::acquire()', 'setting redislock.prefix', 'metric redislock_acquired_total',
		'inspect(group:permits, details).holders[].details.label', 'DSN localhost'],
	'polyfill' => ['RedisLock::acquire()', 'RedisLock\Mutex::acquire()', 'inspect().fence'],
	'packages' => ['RedisLock\Pdo\FenceGuard::check()', 'Symfony setting redislock.messenger.ttl',
		'Laravel setting redislock.fenced.lease', 'Laravel artisan redislock:inspect --store'],
	'tool' => ['run --ttl', 'quorum-init -y', 'run, exit status 79', 'server, ls -j: JSON.fence',
		'quorum, top -j --count 1 --interval 0.2: JSON.locks[].name', 'server, bench -j -t 0.2 -w 2: JSON.queue'],
];
foreach ($samples as $part => $names) {
	$compared = array_filter($current[$part], fn ($entry) => !($entry['internal'] ?? false));
	same([], array_values(array_diff($names, array_keys($compared))), "$part: missing from the description");
}

$release = Version::lastRelease();
$found = [];
$names = 0;
foreach (surfaces($release) as $part => $released) {
	$names += count(array_filter($released, fn ($entry) => !($entry['internal'] ?? false)));
	array_push($found, ...array_map(fn ($break) => "$part: $break", breaks($released, $current[$part])));
}
$intended = preg_grep('/^\w/', file(__DIR__ . '/intended-breaks', FILE_IGNORE_NEW_LINES));
$new = array_diff($found, $intended);
check($new === [], "breaks programs written for $release->name:\n  " . implode("\n  ", $new));
same([], array_values(array_diff($intended, $found)), 'listed in intended-breaks, but not broken');
echo "$names entries of $release->name, ";
finish();
