<?php

declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Redis\NoAnswer;
use RedisLock\Tool\Redis\Node;
use RedisLock\Tool\Redis\RespError;

/** Finds out whether the sentinels have a replica that they could promote. */
final class Promotion
{
	private const LOGIN = 'Check that the sentinels can reach every server, and that their auth-user and auth-pass '
		. 'work on each of them.';

	/**
	 * @param list<string> $addresses the addresses of the sentinels that have named a master
	 * @return iterable<Finding>
	 */
	public static function findings(Patient $patient, array $addresses): iterable
	{
		$master = $patient->admins[0] ?? null;
		try {
			if ($master === null || ($master->info('replication')['role'] ?? '') !== 'master') {
				return;
			}
			$replicas = $patient->masters->replicas($master);
		} catch (NoAnswer | RespError) {
			// Skip a master that we cannot examine, because ReachCheck or ReplicationCheck reports it.
			return;
		}
		$down = [];
		foreach (array_map($patient->masters->sentinel(...), $addresses) as $sentinel) {
			array_push($down, ...self::downFor($sentinel, 'REPLICAS'));
			if (self::downFor($sentinel, 'MASTER') !== []) {
				yield Finding::warning(
					'sentinel-fails',
					$sentinel->address(),
					"this sentinel takes the master {$master->address()} for down, although that server answers",
					self::LOGIN,
				);
			}
		}
		$obstacles = array_map(fn (Node $replica): ?array => self::obstacle($replica, $down), $replicas);
		if (in_array(null, $obstacles, true)) {
			return;
		}
		yield Finding::warning(
			'replicas-missing',
			$master->address(),
			'the sentinels cannot replace this master, because '
				. (implode(', and ', array_column($obstacles, 0)) ?: 'no replica is connected to it'),
			implode(' ', array_unique(array_column($obstacles, 1))) ?: 'Start a replica, or check its log. If the '
				. 'servers have a password, each of them needs it as masterauth too.',
		);
	}

	/**
	 * @param list<string> $down the addresses of the replicas that a sentinel takes for down
	 * @return array{string, string}|null why the sentinels would not choose this replica, and the remedy
	 */
	private static function obstacle(Node $replica, array $down): ?array
	{
		try {
			$info = $replica->info('replication');
		} catch (NoAnswer | RespError) {
			// Skip a replica that we cannot examine, because ReachCheck or ReplicationCheck reports it.
			return null;
		}
		$name = "the replica {$replica->address()}";
		return match (true) {
			($info['slave_priority'] ?? '') === '0' => [
				"$name has replica-priority 0",
				'Give a replica a replica-priority above 0, both with CONFIG SET and in its configuration.',
			],
			($info['master_link_status'] ?? '') === 'down' => [
				"the link of $name is down",
				"Check the replica's log, and wait for its synchronization to finish.",
			],
			in_array($replica->address(), $down, true) => ["a sentinel takes $name for down", self::LOGIN],
			default => null,
		};
	}

	/**
	 * Returns the servers that the sentinel has marked as down. A replica that it does not list does not count, because
	 * a sentinel needs ten seconds to discover a new replica.
	 *
	 * @param 'MASTER'|'REPLICAS' $subject
	 * @return list<string> their addresses. It is empty if the sentinel does not tell, as without +sentinel|replicas
	 */
	private static function downFor(Node $sentinel, string $subject): array
	{
		try {
			$reply = (array) $sentinel->must('SENTINEL', $subject, $sentinel->dsn['sentinel']);
		} catch (NoAnswer | RespError) {
			return [];
		}
		$down = [];
		foreach ($subject === 'MASTER' ? [$reply] : $reply as $server) {
			$fields = array_column(array_chunk((array) $server, 2), 1, 0);
			if (in_array('s_down', explode(',', $fields['flags'] ?? ''), true)) {
				$down[] = $fields['name'] ?? '';
			}
		}
		return $down;
	}
}
