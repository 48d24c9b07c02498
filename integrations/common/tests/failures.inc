<?php

/*
 * The table. Each row starts servers of its own, and returns their DSNs, a fault, what ends the fault, and maybe a
 * lease. The fault begins BEFORE a job takes its lock, or DURING the job, so that its release meets it.
 */

declare(strict_types=1);

require_once __DIR__ . '/../../../tests/php/include/sentinel.inc';

const BEFORE = 'before the job';
const DURING = 'during the job';

/** The call is repeated, the job runs once, nothing is reported, and the lock is free afterwards. */
const WAITS = ['repeats' => true, 'runs' => 1, 'throws' => false, 'reported' => [], 'held' => false];

/** The job gets a FailureException at once, and does not run. */
const FAILS = ['repeats' => false, 'runs' => 0, 'throws' => true, 'reported' => [], 'held' => false];

/** The job keeps its outcome. */
const REPORTS_LOSS = ['repeats' => true, 'runs' => 1, 'throws' => false, 'reported' => ['lost'], 'held' => false];
const REPORTS_REFUSAL = [...REPORTS_LOSS, 'reported' => ['not released']];
const NOTICES_NOTHING = [...WAITS, 'repeats' => false];
const GIVES_UP = ['repeats' => false, 'runs' => 1, 'throws' => false, 'reported' => ['not released']];

/** @return array<string, array{string, Closure, array}> when, the set-up, and the decision */
function failures(): array
{
	$rows = [
		'an acquire meets a stall' => [BEFORE, stall(...), WAITS],
		'a release meets a stall' => [DURING, stall(...), WAITS],
		'a release meets a stall that has outlasted the lease' => [DURING, long_stall(...), REPORTS_LOSS],
		'an acquire is refused a connection' => [BEFORE, restart(...), FAILS],
		'a release is refused a connection' => [DURING, restart(...), WAITS],
		'a release is refused a connection, and the lock is gone afterwards' => [DURING, data_loss(...), REPORTS_LOSS],
		'a lock is gone after an outage in which its lease has ended' => [DURING, late_data_loss(...), REPORTS_LOSS],
		'an acquire meets LOADING' => [BEFORE, loading(...), FAILS],
		'a release meets LOADING' => [DURING, loading(...), WAITS],
		'an acquire meets a demoted master' => [BEFORE, demotion(...), FAILS],
		'a release meets a demoted master' => [DURING, demotion(...), WAITS],
		'an acquire meets a master without replicas' => [BEFORE, no_replicas(...), FAILS],
		'a release meets a master without replicas' => [DURING, no_replicas(...), WAITS],
		'a release is refused until the lease has ended' => [DURING, long_refusal(...), REPORTS_REFUSAL],
		'a release is refused, and the lock is gone afterwards' => [DURING, refusal_after_loss(...), REPORTS_LOSS],
		'a refusal turns into an outage in which the lease ends' => [DURING, refusal_and_outage(...), REPORTS_LOSS],
		'a release meets a server whose memory is full' => [DURING, full_memory(...), NOTICES_NOTHING],
		'an acquire meets a full server' => [BEFORE, full_server(...), FAILS],
		'a release meets a full server' => [DURING, full_server(...), WAITS],
		'a release meets an error that does not pass' => [DURING, no_permission(...), GIVES_UP],
	];
	// The polyfill has neither Sentinel nor a quorum.
	return $rows + (extension_loaded('redislock') ? [
		'every sentinel is silent' => [BEFORE, silent_sentinel(...), WAITS],
		'the sentinels replace a hung master' => [BEFORE, hung_master(...), WAITS],
		'a node of a stalled quorum had not answered yet' => [BEFORE, pending_node(...), WAITS],
		'a majority of a quorum is down' => [BEFORE, dead_majority(...), FAILS],
	] : []);
}

function stall(): array
{
	$server = RedisServer::start(tcp: true);
	return [$server->tcpDsn(), fn () => $server->signal('STOP'), $server->wake(...)];
}

/** The lease began or was renewed before the server stopped, so it is over after the sleep. */
function long_stall(): array
{
	[$dsn, $stop, $end] = stall();
	$fault = function () use ($stop) {
		$stop();
		sleep(5);
	};
	return [$dsn, $fault, $end, 4.0];
}

function restart(): array
{
	$server = RedisServer::start(tcp: true);
	$fault = function () use ($server) {
		$server->connect()->must('SAVE');
		$server->kill();
	};
	return [$server->tcpDsn(), $fault, $server->wake(...)];
}

/** No try may time out here, because an unanswered release may have released the lock. */
function data_loss(): array
{
	$server = RedisServer::start(tcp: true);
	return [$server->tcpDsn(path: '?timeout=30&connect_timeout=30'), $server->kill(...), $server->wake(...)];
}

/** The server would load for 100 s, and answers after each key. */
function loading(): array
{
	$options = ['key-load-delay' => '20000', 'loading-process-events-interval-bytes' => '1024'];
	$server = RedisServer::start($options + ['rdbcompression' => 'no'], tcp: true);
	$fault = function () use ($server) {
		$server->connect()->must('DEBUG', 'POPULATE', 5000, 'filler', 1024);
		$server->connect()->must('SAVE');
		$server->kill();
		$server->boot(loading: true);
	};
	$end = function () use ($server) {
		$server->connect()->must('CONFIG', 'SET', 'key-load-delay', 0);
		wait_until(fn () => $server->connect()->must('DBSIZE') > 0, 'the server has loaded');
	};
	return [$server->tcpDsn(), $fault, $end];
}

/** Its new master is a reserved port without a server, so it keeps its data. */
function demotion(): array
{
	$server = RedisServer::start(tcp: true);
	$follow = fn (...$master) => fn () => $server->connect()->must('REPLICAOF', ...$master);
	return [$server->tcpDsn(), $follow('127.0.0.1', free_port()), $follow('NO', 'ONE')];
}

/** Redis answers like this while a replica restarts, and after a failover until a replica follows the new master. */
function no_replicas(): array
{
	$server = RedisServer::start(tcp: true);
	$require = fn ($count) => fn () => $server->connect()->must('CONFIG', 'SET', 'min-replicas-to-write', $count);
	return [$server->tcpDsn(), $require(1), $require(0)];
}

/** The job has held its lock to its end, but Redis can no longer confirm that. */
function long_refusal(): array
{
	return outlasting_the_lease(...no_replicas());
}

/** A new master has no replica yet, and has never had the lock. */
function refusal_after_loss(): array
{
	$server = RedisServer::start(tcp: true);
	$require = fn ($count) => $server->connect()->must('CONFIG', 'SET', 'min-replicas-to-write', $count);
	return [$server->tcpDsn(), fn () => [$server->connect()->must('FLUSHALL'), $require(1)], fn () => $require(0)];
}

/** A master that is cut off refuses writes, and is then demoted. Its successor may have given the lock away. */
function refusal_and_outage(): array
{
	$server = RedisServer::start(tcp: true);
	$send = fn (...$command) => $server->connect()->must(...$command);
	$demote = function () use ($send) {
		$send('CONFIG', 'SET', 'min-replicas-to-write', 0);
		$send('REPLICAOF', '127.0.0.1', free_port());
		// The pause before the second repeat ends the fault.
		$GLOBALS['before_repeat'] = function () use ($send) {
			unset($GLOBALS['before_repeat']);
			sleep(5);
			$send('REPLICAOF', 'NO', 'ONE');
		};
	};
	return [$server->tcpDsn(), fn () => $send('CONFIG', 'SET', 'min-replicas-to-write', 1), $demote, 4.0];
}

function full_memory(): array
{
	$server = RedisServer::start(tcp: true);
	$limit = fn ($bytes) => fn () => $server->connect()->must('CONFIG', 'SET', 'maxmemory', $bytes);
	return [$server->tcpDsn(), $limit(1), $limit(0)];
}

/** Another worker may have had the lock on a new master while the job ran. */
function late_data_loss(): array
{
	return outlasting_the_lease(...data_loss());
}

function outlasting_the_lease(string $dsn, Closure $fault, Closure $end): array
{
	$lateEnd = function () use ($end) {
		sleep(5);
		$end();
	};
	return [$dsn, $fault, $lateEnd, 4.0];
}

/** The job's connection is closed, as by the server's timeout, and the one that sets the limit takes the only place. */
function full_server(): array
{
	$server = RedisServer::start(tcp: true);
	$admin = $server->connect();
	// A server ends with its object, so this closure keeps it.
	$fault = function () use ($server, $admin) {
		$admin->must('CONFIG', 'SET', 'maxclients', 1);
		$admin->must('CLIENT', 'KILL', 'TYPE', 'normal');
	};
	return [$server->tcpDsn(), $fault, fn () => $admin->must('CONFIG', 'SET', 'maxclients', 100)];
}

function no_permission(): array
{
	$server = RedisServer::start(tcp: true);
	$allow = fn ($rule) => fn () => $server->connect()->must('ACL', 'SETUSER', 'default', $rule);
	return [$server->tcpDsn(), $allow('-@scripting'), $allow('+@scripting')];
}

function silent_sentinel(): array
{
	$master = RedisServer::start(tcp: true);
	$sentinel = RedisServer::start(tcp: true, sentinel: true);
	// One sentinel of a quorum of two never fails over.
	$sentinel->connect()->must('SENTINEL', 'MONITOR', 'locks', '127.0.0.1', $master->port, 2);
	// A server ends with its object, so this closure keeps both.
	$end = fn () => [$master->wake(), $sentinel->wake()];
	return [$sentinel->tcpDsn(path: '/0?sentinel=locks'), fn () => $sentinel->signal('STOP'), $end];
}

function hung_master(): array
{
	$watched = new Watched(downAfter: 600_000);
	$master = $watched->master();
	$end = function () use ($watched, $master) {
		$port = (string) $watched->waitReplaced($master)->port;
		foreach ($watched->sentinels as $sentinel) {
			$named = fn () => $sentinel->connect()->must('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', Watched::NAME)[1];
			wait_until(fn () => $named() === $port, 'each sentinel names the new master', 90.0);
		}
	};
	return [$watched->dsn(), fn () => $master->signal('STOP'), $end];
}

/** One node is dead, and one accepts no connection in time. Then the third, which stalls, is not waited for. */
function pending_node(): array
{
	$nodes = quorum(['tcp-backlog' => '4']);
	$fault = function () use ($nodes) {
		$nodes[0]->kill();
		$nodes[1]->signal('STOP');
		$nodes[2]->signal('STOP');
		$isFull = fn () => !@stream_socket_client("tcp://127.0.0.1:{$nodes[1]->port}", timeout: 0.2);
		wait_until($isFull, 'the backlog is full');
	};
	$dsns = array_map(fn ($node) => $node->tcpDsn(path: '?connect_timeout=0.6'), $nodes);
	return [$dsns, $fault, fn () => [$nodes[1]->wake(), $nodes[2]->wake()]];
}

/** Two nodes lose their sockets. After a restart they would sit out for three minutes. */
function dead_majority(): array
{
	$nodes = quorum();
	$move = fn ($from, $to) => function () use ($nodes, $from, $to) {
		foreach ([$nodes[0], $nodes[1]] as $node) {
			rename($node->socket . $from, $node->socket . $to);
		}
	};
	return [array_map(fn ($node) => $node->dsn(), $nodes), $move('', '.gone'), $move('.gone', '')];
}

function quorum(array $options = []): array
{
	$nodes = array_map(fn () => RedisServer::start($options, tcp: true), range(1, 3));
	$dsns = array_map(fn ($node) => $node->dsn(), $nodes);
	(new RedisLock\Client($dsns, PREFIX, 30.0, 30.0))->initializeQuorum();
	// The job must not find these connections in the pool.
	foreach ($nodes as $node) {
		$node->connect()->must('CLIENT', 'KILL', 'TYPE', 'normal');
	}
	return $nodes;
}
