<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\NoAnswer;
use RedisLock\Tool\Node;
use RedisLock\Tool\RespError;

/** Every server answers and lets the application in, replicas too. Those that do not are left out of what follows. */
final class ReachCheck implements Check
{
	public function title(): string
	{
		return 'every server answers, and lets the application in';
	}

	public function findings(Patient $patient): iterable
	{
		if ($patient->lost instanceof RespError) {
			yield Finding::unknown(null, 'which masters the cluster has', $patient->lost, '+cluster|slots');
		}
		foreach ($patient->nodes as $i => $node) {
			$problem = $this->problem($node);
			if ($problem instanceof NoAnswer) {
				yield Finding::problem(
					'unreachable',
					$node->address(),
					$problem->getMessage(),
					'does the server run? Is the address right? Does a firewall block us?',
				);
			} elseif ($problem !== null) {
				yield $this->refusal($node, $problem);
			}
			$problem === null || $patient->dropNode($i);
		}
		// A node of a quorum must have none, which another check says.
		foreach ($patient->quorum ? [] : $patient->admins as $master) {
			yield from $this->replicas($master, $patient);
		}
	}

	/** A replica that takes over must know the application, too. @return iterable<Finding> */
	private function replicas(Node $master, Patient $patient): iterable
	{
		try {
			$replicas = $patient->masters->replicas($master);
		} catch (NoAnswer | RespError) {
			// ReplicationCheck says that it may not look.
			return;
		}
		foreach ($replicas as $replica) {
			$problem = $this->problem($patient->asLocks([$replica])[0]);
			if ($problem === null) {
				$patient->replicas[$master->address()][] = $replica;
			} elseif ($problem instanceof NoAnswer) {
				yield $patient->masters->isCluster() || $patient->masters->hasSentinels()
					? Finding::warning(
						'replica-unreachable',
						$replica->address(),
						"if this replica of {$master->address()} takes over, nobody gets a lock from here: {$problem->getMessage()}",
						'does it run? Is the address right that it announces? Does a firewall block us?',
					)
					// Behind one name for whoever is the master, its own address may be hidden.
					: Finding::unknown($replica->address(), "this replica of {$master->address()}", $problem, '');
			} elseif (!$this->isNotReady($problem)) {
				yield $this->refusal($replica, $problem, $master);
			}
		}
	}

	/** Why the application cannot use this server; null: it can. */
	private function problem(Node $node): NoAnswer|RespError|null
	{
		try {
			// Whoever may not say PING is told so, which is an answer. So is MISCONF: PersistenceCheck says more.
			$answer = $node->ask('PING');
			$isAnswer = !$answer instanceof RespError || in_array($answer->word, ['NOPERM', 'MISCONF'], true) || $answer->isUnknownCommand();
			return $isAnswer ? null : $answer;
		} catch (NoAnswer | RespError $problem) {
			return $problem;
		}
	}

	private function isNotReady(RespError $problem): bool
	{
		return in_array($problem->word, ['LOADING', 'MASTERDOWN', 'BUSY'], true);
	}

	/** @param Node|null $master of the node, which lets the application in; null: the node is a master itself */
	private function refusal(Node $node, RespError $problem, ?Node $master = null): Finding
	{
		$said = $problem->getMessage();
		$address = $node->address();
		$what = ($master === null ? '' : "if this replica of {$master->address()} takes over, nobody gets a lock: ") . $said;
		return match (true) {
			$this->isNotReady($problem) => Finding::problem(
				'not-ready',
				$address,
				$what,
				'wait until the server has loaded its data or its script has ended; until then nobody gets a lock',
			),
			// The first thing that a login does is to choose its database.
			$problem->word === 'NOPERM' => Finding::problem('missing-command', $address, $what, RightsCheck::grant($node, '+select')),
			(bool) preg_match('/without any password|no password is set/', $said) => Finding::problem(
				'login-refused',
				$address,
				$what,
				'the server has no password, so remove it from the DSN (Laravel: REDIS_PASSWORD=null in .env; Symfony: REDISLOCK_DSN). Or give the server this one',
			),
			$problem->isAboutRights() || str_contains($said, 'AUTH') => Finding::problem(
				'login-refused',
				$address,
				$what,
				($master === null ? 'put the right user and password into the DSN: redis://user:password@host (Laravel: REDIS_PASSWORD in .env; Symfony: REDISLOCK_DSN). Or create the user here: ' : 'create the user here, too: ')
					. RightsCheck::EVERYWHERE,
			),
			(bool) preg_match('/\bSELECT\b|\bDB index\b/i', $said) => Finding::problem(
				'database',
				$address,
				$what,
				"the DSN asks for database {$node->dsn['database']}. Use one that the server has: on a cluster this is 0, unless Valkey's cluster-databases allows more",
			),
			default => Finding::problem('refused', $address, $what, 'change what the server complains about; until then nobody gets a lock'),
		};
	}
}
