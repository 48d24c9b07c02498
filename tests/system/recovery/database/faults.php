<?php

// The faults of a database, and the moments at which a worker meets them.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Closure;
use PDO;

// What the last job before each fault does. booking.php explains these orders.
const MOMENTS = [
	'between jobs' => ['task' => 'book'],
	'after a read' => ['task' => 'book', 'pause' => 'read'],
	'after the read of a stale job' => ['task' => 'write', 'pause' => 'read', 'isStale' => true],
	'inside once()' => ['task' => 'book', 'pause' => 'transaction'],
	'inside a once() that then throws' => ['task' => 'book', 'pause' => 'transaction', 'throws' => true],
	'in the transaction of a job without a lock' => ['task' => 'without a lock', 'pause' => 'transaction'],
];

/**
 * @param Closure(?string): void $arrive brings the workers to the moment, at which each runs the given statement
 * @param Closure(bool): void $meet lets the workers go on. Its argument says whether the database still refuses writes
 * @return array<string, Closure(): void>
 */
function database_faults(Server $server, Closure $arrive, Closure $meet): array
{
	return [
		'a restart' => function () use ($server, $arrive, $meet): void {
			$arrive();
			$server->stop();
			$meet(true);
			$server->start();
		},
		'a killed connection' => function () use ($server, $arrive, $meet): void {
			$arrive();
			$sessions = $server->sessions();
			foreach ($sessions as $id) {
				$server->query($server->isPostgres ? "SELECT pg_terminate_backend($id)" : "KILL $id");
			}
			await_end($server, $sessions);
			$meet(false);
		},
		'the idle timeout' => function () use ($server, $arrive, $meet): void {
			$sessions = $server->sessions();
			// Set it for these sessions only. On a busy machine, a role's short timeout would end the later ones too.
			$arrive($server->isPostgres
				? "SELECT set_config('idle_in_transaction_session_timeout', '1s', FALSE), "
					. "set_config('idle_session_timeout', '1s', FALSE)"
				: 'SET wait_timeout = 1');
			await_end($server, $sessions);
			$meet(false);
		},
		'a read-only period' => function () use ($server, $arrive, $meet): void {
			$arrive();
			set_read_only($server, 'on');
			$meet(true);
			set_read_only($server, 'off');
		},
	];
}

/** @param list<int> $sessions */
function await_end(Server $server, array $sessions): void
{
	wait_until(fn () => array_intersect($sessions, $server->sessions()) === [], 'the sessions have ended', 120.0, 0.1);
}

function set_read_only(Server $server, string $value): void
{
	if (!$server->isPostgres) {
		$server->query("SET GLOBAL read_only = $value");
		return;
	}
	$server->query("ALTER SYSTEM SET default_transaction_read_only = $value");
	$server->query('SELECT pg_reload_conf()');
	// PostgreSQL has signalled the open sessions by the time that a new session gets the setting.
	$read = fn () => (new PDO($server->address()['dsn'], 'app'))->query('SHOW transaction_read_only')->fetchColumn();
	wait_until(fn () => $read() === $value, "read-only is $value", 120.0, 0.05);
}
