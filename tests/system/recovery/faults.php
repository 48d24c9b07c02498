<?php

// The faults. Each begins, calls $work to let the worker meet it, and ends.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Closure;
use RedisServer;
use RespConnection;

/**
 * @param Closure(?Closure(): bool): void $work runs jobs for a few seconds, and until its argument says that the worker
 *     has met the fault
 * @return array<string, Closure(): void> the faults that this deployment can have
 */
function faults(Deployment $deployment, Closure $work): array
{
	// Sends commands to every server, and others once a counter of INFO shows that the worker has met the fault.
	$setting = fn (array $begin, string $counter, array $end = []) => function () use (
		$deployment,
		$work,
		$begin,
		$counter,
		$end,
	): void {
		$connections = $deployment->connect();
		send($connections, ['CONFIG RESETSTAT', ...$begin]);
		$work(fn () => Deployment::total($connections, $counter) > 0);
		send($connections, $end);
	};
	$kill = 'CLIENT KILL USER app';
	$faults = [
		'an ACL refuses BLPOP' =>
			$setting(['ACL SETUSER app -blpop'], 'errorstat_NOPERM:count', ['ACL SETUSER app +@all']),
		'an ACL refuses all commands' =>
			$setting(['ACL SETUSER app -@all'], 'errorstat_NOPERM:count', ['ACL SETUSER app +@all']),
		'an ACL refuses the login' =>
			$setting(['ACL SETUSER app off', $kill], 'errorstat_WRONGPASS:count', ['ACL SETUSER app on']),
		'maxclients' =>
			$setting(['CONFIG SET maxclients 1', $kill], 'rejected_connections', ['CONFIG SET maxclients 1000']),
		'full memory' => $setting(['CONFIG SET maxmemory 1'], 'errorstat_OOM:count', ['CONFIG SET maxmemory 0']),
		'SCRIPT FLUSH' => $setting(['SCRIPT FLUSH'], 'errorstat_NOSCRIPT:count'),
		'CLIENT KILL' => $setting([$kill], 'cmdstat_auth:calls'),
		'a stopped server' => function () use ($deployment, $work): void {
			$master = $deployment->master();
			$master->signal('STOP');
			$work();
			$master->signal('CONT');
		},
	];
	if ($deployment instanceof Quorum) {
		// Its waiters always poll.
		unset($faults['an ACL refuses BLPOP']);
	} else {
		$faults['a failover'] = function () use ($deployment, $work): void {
			$deployment->failOver();
			$work();
		};
	}
	if ($deployment instanceof InCluster) {
		$faults['a slot move'] = fn () => $deployment->moveSlot($work);
	}
	// These come last, because they leave a quorum's node in quarantine. A quorum must keep its other nodes.
	$all = fn () => $deployment instanceof Quorum ? [$deployment->master()] : $deployment->servers;
	$faults['a restart'] = fn () => restart([$deployment->master()], $work);
	if ($deployment instanceof OneServer || $deployment instanceof Quorum) {
		$faults['an older server'] = fn () => restart($all(), $work, getenv('TEST_OLDER_SERVER'));
	}
	$faults['a newer server'] = fn () => restart($all(), $work, getenv('TEST_NEWER_SERVER'));
	return $faults;
}

/**
 * @param list<RespConnection> $connections
 * @param list<string> $commands
 */
function send(array $connections, array $commands): void
{
	foreach ($commands as $command) {
		foreach ($connections as $redis) {
			$redis->must(...explode(' ', $command));
		}
	}
}

/** @param list<RedisServer> $servers they come back without their data, and as $program if that is given */
function restart(array $servers, Closure $work, ?string $program = null): void
{
	$roles = array_map(fn (RedisServer $server) => $server->connect()->info('replication'), $servers);
	foreach ($servers as $server) {
		$server->kill();
		@unlink("$server->dir/dump.rdb");
		if ($program !== null) {
			@unlink("$server->dir/program");
			symlink($program, "$server->dir/program");
		}
	}
	$work();
	foreach ($servers as $i => $server) {
		$server->boot();
		// Restore its role, which a failover may have changed since its first start. A cluster's node refuses this.
		$server->connect()->command('REPLICAOF', $roles[$i]['master_host'] ?? 'NO', $roles[$i]['master_port'] ?? 'ONE');
		if ($program !== null) {
			same(realpath($program), readlink("/proc/$server->pid/exe"), 'the server has been replaced');
		}
	}
}
