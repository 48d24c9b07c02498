<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Context;
use RedisLock\Tool\QuorumNode;

/** Whether the nodes of a quorum are what they are taken for: different servers, in service. */
final class QuorumCheck implements Check
{
	public function title(): string
	{
		return 'the nodes of a quorum are different servers, and in service';
	}

	public function findings(Patient $patient): iterable
	{
		if (!$patient->quorum || $patient->admins === []) {
			return;
		}
		yield from $this->different($patient);
		if (count($patient->context->servers()) % 2 === 0) {
			yield Finding::hint(
				'even-quorum',
				null,
				count($patient->context->servers()) . ' nodes survive no more failures than one node fewer',
				'add or remove a node',
			);
		}
		yield Finding::hint(
			'rolling-restart',
			null,
			'a restarted node gets a lock back only from its next renewal, so restarts too soon after each other can end it',
			'before each further restart, wait until the last node is in service and each lock was renewed: docs/quorum.md',
		);
		$inService = 0;
		foreach ($patient->admins as $node) {
			$seen = QuorumNode::look($node, $patient->keys);
			// Of one that cannot be asked we do not know that it is not.
			$inService += in_array($seen->state, [QuorumNode::IN_SERVICE, QuorumNode::FAILED], true) ? 1 : 0;
			if ($seen->state === QuorumNode::NEW) {
				yield Finding::problem(
					'node-new',
					$node->address(),
					'it is not in service: it is new, or was restarted or flushed',
					'for a new quorum: redislock quorum-init. For a quorum in use: wait, the node sits out and returns by itself',
				);
			} elseif ($seen->state === QuorumNode::SITS_OUT) {
				yield Finding::warning(
					'node-sits-out',
					$node->address(),
					'it lost its memory and ' . $seen->words(),
					'do not restart another node before it is back: a quorum of 3 does not survive a second failure',
				);
			} elseif ($seen->state === QuorumNode::FAILED) {
				yield new Finding(
					'not-checked',
					Severity::Unknown,
					$node->address(),
					"whether it is in service could not be checked: $seen->problem",
					'run doctor with a login that has +info, +time, +get and +scan: --admin-servers or REDISLOCK_ADMIN_SERVERS',
				);
			}
		}
		$patient->outOfService = $inService <= intdiv(count($patient->context->servers()), 2);
	}

	/** @return iterable<Finding> */
	private function different(Patient $patient): iterable
	{
		$ids = $hosts = [];
		foreach ($patient->admins as $node) {
			try {
				$id = $node->info('server')['run_id'] ?? '';
			} catch (\Exception) {
				$id = '';
			}
			if ($id !== '' && isset($ids[$id])) {
				yield Finding::problem(
					'one-server',
					$node->address(),
					"it and $ids[$id] are one server: it votes twice",
					'run a server process for each node; another database or another name of the same server does not count',
				);
			}
			$ids[$id] ??= $node->address();
			$host = $node->dsn['scheme'] === 'unix' ? 'this machine' : gethostbyname($node->dsn['host']);
			$hosts[str_starts_with($host, '127.') || $host === '::1' ? 'this machine' : $host][] = $node->address();
		}
		foreach ($hosts as $host => $addresses) {
			if (count($addresses) > 1) {
				yield Finding::warning(
					'one-machine',
					null,
					implode(', ', $addresses) . ' are on one machine (' . $host . '): if it fails, all of them fail',
					'run each node on its own machine, with its own power and network',
				);
			}
		}
	}
}
