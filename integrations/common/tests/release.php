<?php

/*
 * While Redis fails, a list of locks waits for it as often as one lock does, at a checkpoint and at its release. The
 * argument names the deployment.
 */

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\Common\Retry\AllLocks;
use RedisLock\Common\Retry\Patience;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\Common\Retry\Release;
use RedisLock\Common\Retry\Retry;
use RedisLock\FailureException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\SuccessorCheck;

require __DIR__ . '/work.inc';
require __DIR__ . '/counting_client.inc';

/**
 * Runs the work under a list of locks. The lock objects outlive it, so that no destructor can stand in for a release.
 *
 * @param Closure(string): void $beforeAcquire
 * @return array{failed: int, retried: int, locks: array<RedisLock>} how many releases failed, and how many were retried
 */
function run_list(Client $client, array $names, Closure $work, ?Closure $beforeAcquire = null): array
{
	$seen = ['failed' => 0, 'retried' => 0, 'locks' => []];
	$retry = new Retry(static function () use (&$seen): Patience {
		$seen['retried']++;
		return new Patience(0.0, 0.0);
	});
	$held = [];
	$acquire = static function (string $name) use ($client, $beforeAcquire, &$seen, &$held): bool {
		$lock = $seen['locks'][] = $client->lock($name, 100.0, renewFor: 3600.0);
		$beforeAcquire?->__invoke($name);
		$fence = $beforeAcquire === null ? despite_timeouts(static fn () => $lock->acquire(30.0)) : $lock->acquire();
		$held[] = [$lock, hrtime(true), str_starts_with($name, 'hold') ? 115.0 : 0.0];
		return $fence !== null;
	};
	$releaseAll = static function () use ($retry, &$seen, &$held): void {
		while ([$lock, $since, $minHold] = array_pop($held)) {
			try {
				Release::run($lock, $retry, (hrtime(true) - $since) / 1e9, $minHold);
			} catch (FailureException) {
				$seen['failed']++;
			}
		}
	};
	try {
		$busy = (new AllLocks(AllLocks::sorted($names), $acquire, $releaseAll))->take(0.0);
		same(null, $busy, 'no lock is busy');
		$work();
		$releaseAll();
	} catch (FailureException) {
		$seen['threw'] = true;
	}
	return $seen;
}

/** @param list<RedisServer> $servers */
function check_hang(string $dsn, array $servers): void
{
	$client = new Client($dsn, 'test:', timeout: 1.0);
	$observer = new Client($dsn, 'test:', timeout: 30.0);
	$signal = static fn (string $name) => array_map(static fn (RedisServer $one) => $one->signal($name), $servers);
	$held = static fn (array $names) => array_filter($names, static fn ($name) => $observer->inspect($name)['held']);
	$names = array_map(static fn (int $id) => "sku:$id", range(1, 99));
	// Let each server learn the scripts, as one that is in use has.
	run_list($observer, ['warm', 'hold:warm', ...array_slice($names, 0, 20)], static fn () => null);

	$seen = run_list($client, ['hold', ...$names], static fn () => $signal('STOP'));
	same([1, 1], [$seen['failed'], $seen['retried']], 'only the first release waits');
	$signal('CONT');
	wait_until(static fn () => $held($names) === [], 'all releases have reached Redis', every: 0.05);
	wait_until(static fn () => $observer->inspect('hold')['remaining'] > 100, 'the minimum hold applies');

	$next = run_list($client, ['next:1', 'next:2'], static fn () => $signal('STOP'));
	same([1, 1], [$next['failed'], $next['retried']], 'the next work waits again');
	$signal('CONT');

	// A connection that has timed out would delay the first acquires of the next scene.
	despite_timeouts(static fn () => $client->inspect('next:1'));
	$client = new Client($dsn, 'test:', timeout: 3.0);
	$names = ['a:1', 'a:2', 'a:3'];
	$seen = run_list($client, $names, static fn () => null, static fn ($name) => $name === 'a:3' && $signal('STOP'));
	$outcome = [$seen['threw'] ?? false, $seen['failed'], $seen['retried']];
	same([true, 0, 0], $outcome, 'no release waits after an acquire');
	$signal('CONT');
	wait_until(static fn () => $held(['a:1', 'a:2']) === [], 'the earlier locks are free', every: 0.05);
}

/** All locks of a list expire while Redis hangs. After that, a rival that only Redis knows takes the last one. */
function check_checkpoints(RedisServer $server): void
{
	$sessions = 0;
	$client = new Client($server->dsn(), 'test:', timeout: 1.0);
	$counting = new CountingClient($client);
	Schema::create($table = new PDO('sqlite::memory:'));
	$connect = static function () use ($table, &$sessions): array {
		$sessions++;
		return [$table, FenceGuard::DEFAULT_TABLE];
	};
	$list = [];
	$check = null;
	foreach (range(1, 20) as $id) {
		$lock = $client->lock("lost:$id", 1.0);
		$claim = new Claim("lost:$id", acquire_briefly($lock));
		$check = $check?->withClaim($claim) ?? new SuccessorCheck($claim, ['main'], $connect);
		$list[] = $one = new Reacquisition($lock, $counting, "lost:$id", 600.0, static fn () => null);
		$one->relyOn($check);
	}
	$server->signal('STOP');
	wait_until(static fn () => !$lock->isHeld(), 'the last lock has expired');
	$checkpoint = static fn () => array_map(static fn (Reacquisition $one) => $one->mayGoOn(), $list);
	same(array_fill(0, 20, true), $checkpoint(), 'the work goes on without its locks');
	same(1, $sessions, 'the locks share one session for the fence table');
	// On a busy machine, the checkpoint may take so long between two locks that it asks again.
	between(1, 9, $counting->inspections, 'most locks leave Redis alone');
	$server->signal('CONT');
	(new Client($server->dsn(), 'test:', timeout: 30.0))->lock('lost:20')->synchronized(static fn () => null, 30.0);
	wait_until(static fn () => !$checkpoint()[19], 'a checkpoint asks Redis for the last lock too', every: 0.05);
}

if ($argv[1] === 'one_server') {
	$server = RedisServer::start();
	check_checkpoints($server);
	check_hang($server->dsn(), [$server]);
	$seen = run_list(new Client($server->dsn(), timeout: 30.0), ['a', 'b', 'c'], $server->kill(...));
	same([3, 1], [$seen['failed'], $seen['retried']], 'in an outage, each release is tried, and only one is retried');
} elseif ($argv[1] === 'sentinel') {
	$watched = new Watched(downAfter: 600_000);
	check_hang($watched->dsn(), [$watched->master()]);
} elseif ($argv[1] === 'cluster') {
	$cluster = new Cluster();
	$cluster->setNodeTimeout(600_000);
	check_hang($cluster->dsn(), $cluster->nodes);
} else {
	$nodes = array_map(static fn () => RedisServer::start(), range(1, 3));
	$dsn = implode(',', array_map(static fn (RedisServer $node) => $node->dsn(), $nodes));
	(new Client($dsn, 'test:', timeout: 30.0))->initializeQuorum();
	check_hang($dsn, [$nodes[0], $nodes[1]]);
}
done();
exit(Checks::$failed === 0 ? 0 : 1);
