<?php

/*
 * One worker meets every fault, one after the other, as a queue worker may in its life. After each fault, it is
 * compared with a new worker. The arguments are the kind of worker, and a part of the names of the faults.
 */
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Checks;
use Closure;

foreach (['include/process', 'include/cluster', 'include/sentinel', 'faults/fpm'] as $file) {
	require_once __DIR__ . "/../../php/$file.inc";
}
foreach (['deployments', 'faults', 'Exited', 'Process', 'measure'] as $file) {
	require __DIR__ . "/$file.php";
}

/** How long a worker meets a fault at least. */
const FAULT_SECONDS = 3.0;
/** A difference that lasts this long counts as permanent. It is below idle_timeout, which would hide some. */
const PATIENCE_SECONDS = 40.0;

/** Keeps the worker busy. Its last job may still be running afterwards. */
function work(Process $worker, ?Closure $hasMetFault): void
{
	$end = hrtime(true) + FAULT_SECONDS * 1e9;
	wait_until(function () use ($worker, $hasMetFault, $end): bool {
		if ($worker->hasAnswered()) {
			$worker->finish();
			$worker->start('meet a fault');
		}
		return hrtime(true) > $end && ($hasMetFault === null || $hasMetFault());
	}, 'the worker has met the fault', 60.0, 0.1);
}

/** @return list<string> how the old worker differs from a new one, and what does not even work in the new one */
function differences(Process $old, Process $new, Deployment $deployment, string $kind): array
{
	$expected = measure($new, $deployment, $kind);
	$seen = measure($old, $deployment, $kind);
	$differences = [];
	foreach ($expected as $what => $value) {
		if ($seen[$what] !== $value || ($what !== 'commands' && $value !== true)) {
			$differences[] = "$what: " . json_encode(['old' => $seen[$what], 'new' => $value], JSON_UNESCAPED_SLASHES);
		}
	}
	if ($old->descriptors() > $new->descriptors()) {
		$differences[] = "descriptors: the old worker has {$old->descriptors()}, and the new one {$new->descriptors()}";
	}
	return $differences;
}

[, $kind, $filter] = $argv;
$deployment = match ($kind) {
	'sentinel' => new BehindSentinel(),
	'replicas' => new BehindSentinel('replicas=1'),
	'cluster' => new InCluster(),
	'quorum' => new Quorum(),
	default => new OneServer(),
};
$old = new Process($kind, $deployment);
$faults = faults($deployment, function (?Closure $hasMetFault = null) use (&$old): void {
	work($old, $hasMetFault);
});
$faults = array_filter($faults, fn (string $name) => str_contains($name, $filter), ARRAY_FILTER_USE_KEY);
check($faults !== [], "this worker has a fault with \"$filter\" in its name");
foreach ($faults as $name => $fault) {
	$connections = $deployment->connect();
	$old->start('meet a fault');
	if (!$deployment instanceof Quorum) {
		// Begin the fault during the job's wait. A slow machine may miss that moment.
		blocks_within(5.0, $connections, 1);
	}
	$fault();
	$deployment->settle();
	$old->finish();

	$new = new Process($kind, $deployment);
	$began = hrtime(true);
	do {
		// Decide before measuring, so that a slow machine cannot use up the worker's time.
		$isLast = hrtime(true) > $began + PATIENCE_SECONDS * 1e9;
		$differences = differences($old, $new, $deployment, $kind);
	} while ($differences !== [] && !$isLast);
	check($differences === [], "after \"$name\", the old worker is not as good as a new one", ...$differences);
	if ($differences !== []) {
		// Go on with the new worker, so that the next fault is not blamed for the same difference.
		$old = $new;
	}
	unset($new);
}
done();
exit(Checks::$failed > 0 ? 1 : 0);
