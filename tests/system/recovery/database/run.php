<?php

/*
 * Workers of every kind meet each fault of one database, at each moment. Afterwards, a worker must have exited with a
 * failure, or work as well as a new one. The arguments are pgsql or mariadb, and a part of the names of the scenes.
 */
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Checks;

require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/../../../php/include/process.inc';
foreach (['../deployments', '../Exited', '../Process', '../job', 'Server', 'faults', 'Trial'] as $file) {
	require __DIR__ . "/$file.php";
}

[, $kind, $filter] = $argv;
$redis = new OneServer();
$server = new Server($kind);
// A worker usually exits if its queue has the fault too, so only one with another queue shows how it reconnects.
$trials = [
	new Trial('the plain worker', 'plain', false, $redis, $server),
	new Trial('queue:work with its queue in the database', 'laravel', true, $redis, $server),
	new Trial('queue:work with another queue', 'laravel', false, $redis, $server),
	new Trial('messenger:consume with its queue in the database', 'symfony', true, $redis, $server),
	new Trial('messenger:consume with another queue', 'symfony', false, $redis, $server),
];
$scenes = 0;
foreach (MOMENTS as $when => $moment) {
	$faults = database_faults(
		$server,
		fn (?string $sql = null) => array_map(fn (Trial $trial) => $trial->arrive($moment, $sql), $trials),
		fn (bool $refusesWrites) => array_map(fn (Trial $trial) => $trial->meet($refusesWrites), $trials),
	);
	foreach ($faults as $name => $fault) {
		if (str_contains("$name $when", $filter)) {
			$scenes++;
			array_map(fn (Trial $trial) => $trial->begin("$name $when"), $trials);
			$haveOneEach = fn () => count($server->sessions()) === count($trials);
			wait_until($haveOneEach, "each worker has exactly one session before $name $when", 120.0, 0.1);
			$fault();
			array_map(fn (Trial $trial) => $trial->verify(), $trials);
		}
	}
}
check($scenes > 0, "the database has a fault with \"$filter\" in its name");
done();
exit(Checks::$failed > 0 ? 1 : 0);
