<?php

/*
 * When work goes on after the loss of its lock, for each kind of lock on each deployment. The polyfill only has one
 * server. Each scene learns of its loss from a renewal of its own, so that few of them have to wait.
 */

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\Common\Retry\Patience;
use RedisLock\Common\Retry\Retry;

require __DIR__ . '/work.inc';

/** @param Closure(Work): list<RespConnection> $masters those that have the lock of this work */
function check_losses(string $on, string $dsn, Closure $masters, bool $hasPermits = true): void
{
	// A busy machine must not pass for an outage.
	$client = new Client($dsn, 'test:', timeout: 30.0);
	$send = static fn (Work $work, string ...$command) =>
		array_map(static fn (RespConnection $redis) => $redis->must(...$command), $masters($work));
	// A flush would put the nodes of a quorum into quarantine.
	$forget = static fn (Work $work) =>
		$hasPermits ? $send($work, 'FLUSHALL') : $send($work, 'DEL', "test:$work->name");
	foreach ($hasPermits ? [null, 1] : [null] as $limit) {
		$what = "$on, " . ($limit === null ? 'a lock' : 'a semaphore');
		$work = new Work($client, $limit, isFenced: false);
		foreach ([1, 2] as $losses) {
			$forget($work);
			same(['holds its lock', $losses], [$work->checkpoint(), $work->reports], "$what: loss $losses");
			same(null, $work->newLock()->acquire(), "$what: a later rival stays out");
		}
		same(true, $work->lock->release(), "$what: it is released as usual");

		$work = new Work($client, $limit);
		$forget($work);
		($rival = $work->newLock())->acquire();
		same('stops', $work->checkpoint(), "$what: a rival holds it");
		same(true, $rival->release(), "$what: the rival has kept it");
		$forget($work);
		same('stops', $work->checkpoint(), "$what: the decision stands");

		$breaks = [
			'forceRelease()' => static fn (Work $work) => $client->forceRelease($work->name),
			"a framework's forced release" => static fn (Work $work) =>
				(new Retry(static fn () => 0.0))->forceRelease($client, $work->name),
		];
		foreach ($breaks as $how => $break) {
			$break($work = new Work($client, $limit));
			same('stops', $work->checkpoint(), "$what: $how");
			$next = new Work($client, $limit, ttl: 0.5, name: $work->name);
			wait_until(static fn () => !$client->inspect($next->name)['held'], 'the lock has expired');
			same('holds its lock', $next->checkpoint(), "$what: $how does not concern the next holder");
		}
	}
	if ($hasPermits) {
		$forget($work = new Work($client, 2));
		($other = $work->newLock())->acquire();
		same('holds its lock', $work->checkpoint(), "$on: another holder of a semaphore leaves room");
	}

	$forget($work = new Work($client));
	$work->newLock()->synchronized(static fn () => null);
	same('stops', $work->checkpoint(), "$on: a rival has come and gone");

	foreach (['evicted' => 0, 'full' => 1] as $problem => $maxmemory) {
		$work = new Work($client, isFenced: false);
		if ($problem === 'evicted') {
			$send($work, 'DEL', "{test:$work->name}:redislock:fence");
		}
		$send($work, 'CONFIG', 'SET', 'maxmemory', (string) $maxmemory);
		(new Retry(static fn () => new Patience(0.0, 0.0, 0.0)))->forceRelease($client, $work->name);
		$send($work, 'CONFIG', 'SET', 'maxmemory', '0');
		same('stops', $work->checkpoint(), "$on, $problem: a framework's forced release");
	}

	$work = new Work($client);
	$send($work, 'SET', "test:$work->name", 'of another library', 'PX', '60000');
	same('stops', $work->checkpoint(), "$on: a rival has no fencing token");

	$work = new Work($client, ttl: 0.5);
	$work->outliveLease();
	same('holds its lock', $work->checkpoint(), "$on: the lease has expired");

	$work = new Work($client, ttl: 0.5);
	$send($work, 'PEXPIRE', "test:$work->name", '60000');
	$work->outliveLease();
	same('holds its lock', $work->checkpoint(), "$on: Redis still has the expired lease");

	// Old data has the lock of an earlier acquisition.
	$work = new Work($client);
	$keys = $masters($work)[0]->must('KEYS', "*$work->name*");
	$dumps = array_map(static fn (string $key) => $send($work, 'DUMP', $key)[0], $keys);
	$forget($work);
	$work->checkpoint();
	foreach (array_combine($keys, $dumps) as $key => $dump) {
		$send($work, 'RESTORE', $key, '60000', $dump, 'REPLACE');
	}
	same(['holds its lock', 2], [$work->checkpoint(), $work->reports], "$on: an older lock has come back");
}

/** The lease of each work has ended by the time of $end, which returns once Redis works again. */
function check_outage(string $on, Client $client, Closure $begin, Closure $end): void
{
	$works = [new Work($client, ttl: 1.0), new Work($client, ttl: 1.0), new Work($client, ttl: 1.0)];
	[$alone, $overtaken, $interruptible] = $works;
	$unfenced = new Work($client, isFenced: false, ttl: 1.0);
	$begin();
	$unfenced->outliveLease();
	same('goes on without it', $alone->checkpoint(), "$on: fenced work in an outage");
	same('stops', $unfenced->checkpoint(), "$on: unfenced work in an outage");
	same('stops', $interruptible->checkpoint(needsLock: true), "$on: work that would be interrupted");
	$overtaken->recordSuccessor();
	same('stops', $overtaken->checkpoint(), "$on: the table shows a successor");
	$end();
	$outcome = wait_until(
		static fn () => ($seen = $alone->checkpoint()) === 'goes on without it' ? null : $seen,
		"$on: Redis is asked again",
		every: 0.02,
	);
	same('holds its lock', $outcome, "$on: after the outage");
}

function client_of(string $dsn): Client
{
	return new Client($dsn, 'test:', timeout: 0.5, retryFor: 0.0);
}

function check_one_server(): void
{
	$server = RedisServer::start(tcp: true);
	$client = client_of($server->dsn());
	check_losses('one server', $server->dsn(), static fn () => [$server->connect()]);
	check_outage('one server', $client, $server->kill(...), $server->boot(...));

	$overtaken = new Work($client, ttl: 0.5);
	$server->signal('STOP');
	$overtaken->outliveLease();
	same('goes on without it', $overtaken->checkpoint(), 'Redis stalls');
	$server->signal('CONT');
	$overtaken->newLock()->synchronized(static fn () => usleep(50_000), 5.0);
	same('stops', $overtaken->checkpoint(), 'a rival just after the stall');

	// The snapshot has an earlier holder, which has stored no details.
	foreach ([null, 1] as $limit) {
		$name = "old$limit";
		$earlier = $limit === null ? $client->lock($name, 60.0) : $client->semaphore($name, $limit, 60.0);
		$earlier->synchronized(static fn () => $server->connect()->must('SAVE'));
		$work = new Work($client, $limit, name: $name);
		$server->restart();
		same('goes on without it', $work->checkpoint(), "$name: a finished holder has come back");
		$server->connect()->must('FLUSHALL');
		same('holds its lock', $work->checkpoint(), "$name: it is gone");
	}

	$late = new Work($client, ttl: 0.2, renewFor: 0.2);
	$late->outliveLease();
	usleep(50_000);
	same('goes on without it', $late->checkpoint(), 'past renewFor, the lock stays free');
	same('stops', $late->checkpoint(needsLock: true), 'past renewFor, work that would be interrupted');
	$late = new Work($client, ttl: 0.2, renewFor: 0.2);
	$late->newLock()->synchronized(static fn () => null, 5.0);
	same('stops', $late->checkpoint(), 'past renewFor, the work gives way');
	if (on_polyfill()) {
		return;
	}

	$hung = new Work($client, ttl: 0.5, renewFor: 3.0, renews: true);
	usleep(2_000_000);
	$server->connect()->must('FLUSHALL');
	$hung->checkpoint();
	usleep(2_000_000);
	same(false, $hung->lock->isHeld(), 'renewFor still counts from the first acquisition');

	// Each acquire that no replica confirms uses up a fencing token, which is not that of a rival.
	$replica = RedisServer::start(['replicaof' => ['127.0.0.1', (string) $server->port]], tcp: true);
	$server->connect()->must('CONFIG', 'SET', 'repl-diskless-sync-delay', '0');
	$redis = $server->connect();
	$isConfirmed = static fn () => $redis->must('INCR', 'probe') && $redis->must('WAIT', 1, 100) === 1;
	// The first write may have come with the snapshot, before the master streams its commands.
	$hasReplica = static fn () => wait_until(static fn () => $isConfirmed() && $isConfirmed(), 'a replica confirms');
	$hasReplica();
	$client = client_of($server->dsn(query: 'replicas=1'));
	$overtaken = new Work($client, ttl: 1.0);
	$begin = static function () use ($replica, $overtaken): void {
		$replica->kill();
		$overtaken->outliveLease();
		same('goes on without it', $overtaken->checkpoint(), 'no replica confirms the new lock');
	};
	check_outage('replicas=1', $client, $begin, static fn () => [$replica->boot(), $hasReplica()]);
	$overtaken->newLock()->synchronized(static fn () => null, 5.0);
	wait_until(static fn () => $overtaken->checkpoint() !== 'goes on without it', 'Redis is asked again', every: 0.02);
	same('stops', $overtaken->checkpoint(), 'a rival after the unconfirmed lock');
}

function check_sentinel(): void
{
	$watched = new Watched(downAfter: 600_000);
	$client = client_of($watched->dsn());
	check_losses('Sentinel', $watched->dsn(), static fn () => [$watched->master()->connect()]);
	$master = $watched->master();
	check_outage('Sentinel', $client, $master->kill(...), static fn () => $watched->waitReplaced($master));
}

function check_cluster(): void
{
	$cluster = new Cluster();
	$client = client_of($cluster->dsn());
	check_losses('a cluster', $cluster->dsn(), static fn (Work $work) => [$cluster->connect("test:$work->name")]);
	$kill = static fn () => array_map(static fn (RedisServer $node) => $node->kill(), $cluster->nodes);
	check_outage('a cluster', $client, $kill, $cluster->heal(...));
}

function check_quorum(): void
{
	$nodes = array_map(static fn () => RedisServer::start(), range(1, 3));
	$client = client_of($dsn = implode(',', array_map(static fn (RedisServer $node) => $node->dsn(), $nodes)));
	$client->initializeQuorum();
	$connect = static fn () => array_map(static fn (RedisServer $node) => $node->connect(), $nodes);
	check_losses('a quorum', $dsn, $connect, hasPermits: false);
	$signal = static fn (string $name) => static fn () => [$nodes[0]->signal($name), $nodes[1]->signal($name)];
	check_outage('a quorum without a majority', $client, $signal('STOP'), $signal('CONT'));
	$restart = static fn () => array_map(static fn (RedisServer $node) => $node->restart(), $nodes);
	check_outage('a quorum in quarantine', $client, $restart, $client->initializeQuorum(...));
}

('check_' . $argv[1])();
done();
exit(Checks::$failed === 0 ? 0 : 1);
