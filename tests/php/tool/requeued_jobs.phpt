--TEST--
inspect says that requeued jobs are not counted if a job holds the lock
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
--FILE--
<?php
require __DIR__ . '/tool.inc';

$uuid = '0b0e4f3c-7a52-4c0e-9d0b-2f6f1f0c9a11';
$labels = [
	"App\\Jobs\\Bill [wakes 1a2b3c4d] $uuid" => true,
	"Closure (console.php:12) $uuid" => true,
	'App\\Message\\Bill 17' => true,
	'App\\Message\\Bill' => true,
	'nightly report' => false,
];
$client = client(timeout: 20.0, connectTimeout: 20.0);
foreach ($labels as $label => $isJob) {
	$locks = [
		'lock' => $client->lock('lock', 600.0, label: $label),
		'permit' => $client->semaphore('permit', 2, 600.0, label: $label),
	];
	foreach ($locks as $name => $lock) {
		$lock->acquire();
		same($isJob, str_contains(tool(['inspect', $name])['out'], 'are not counted'), "$name of $label");
		$lock->release();
	}
}
same(false, str_contains(tool(['inspect', 'lock'])['out'], 'are not counted'), 'a free lock');
done();
--EXPECT--
11 checks passed
