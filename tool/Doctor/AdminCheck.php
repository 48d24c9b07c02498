<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Redis\Masters;
use RedisLock\Tool\Redis\NoAnswer;
use RedisLock\Tool\Redis\Node;
use RedisLock\Tool\Redis\RespError;

/**
 * Whether --admin-servers are the servers of --servers. Addresses may differ, so the login of the locks writes a key, and
 * the other login must see it. If it does not, only the login of the locks is used from here on.
 */
final class AdminCheck implements Check
{
	public function title(): string
	{
		return '--admin-servers are the servers that have the locks';
	}

	public function findings(Patient $patient): iterable
	{
		$own = $patient->context->lockMasters();
		if ($own === null) {
			return;
		}
		$key = $patient->keys->lock($patient->name);
		try {
			[$writers, $readers] = [$own->share([$key]), $patient->masters->share([$key])];
		} catch (NoAnswer | RespError) {
			// The next checks say who does not answer.
			return;
		}
		$wrong = false;
		foreach ($writers as $i => [$writer]) {
			$reader = $readers[$i][0] ?? null;
			$why = $reader === null ? null : $this->blindness($own, $writer, $patient->masters, $reader, $key);
			if ($why !== null) {
				$wrong = true;
				yield Finding::problem(
					'admin-servers',
					$reader->address(),
					"a test key written to {$writer->address()} could not be read through --admin-servers or "
						. "REDISLOCK_ADMIN_SERVERS ($why), so ls, top and watch will not show your locks. The "
						. "remaining checks use --servers instead",
					'List the same servers as in --servers, in the same order, with a user that can read the locks. '
						. 'Alternatively, unset REDISLOCK_ADMIN_SERVERS.',
				);
			}
		}
		$wrong && $patient->lookThrough($own);
	}

	/** Why the reader does not see what the writer has; null: it does, or nobody can tell. */
	private function blindness(Masters $own, Node $writer, Masters $admins, Node $reader, string $key): ?string
	{
		try {
			if ($own->ask($writer, [['SET', $key, 'redislock doctor', 'PX', '10000']])[0] !== 'OK') {
				return null;
			}
		} catch (NoAnswer | RespError) {
			return null;
		}
		try {
			$seen = $admins->ask($reader, [['GET', $key]])[0];
			return match (true) {
				$seen === null => 'it points to another server or database',
				$seen instanceof RespError => $seen->getMessage(),
				default => null,
			};
		} catch (NoAnswer | RespError $problem) {
			return $problem->getMessage();
		} finally {
			try {
				$own->ask($writer, [['DEL', $key]]);
			} catch (NoAnswer | RespError) {
				// It expires.
			}
		}
	}
}
