<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\NoAnswer;
use RedisLock\Tool\RespError;

/** Whether the sentinels answer, name the same master, and can replace it. */
final class SentinelCheck implements Check
{
	public function title(): string
	{
		return 'the sentinels agree, and can replace the master';
	}

	public function findings(Patient $patient): iterable
	{
		if (!$patient->masters->hasSentinels()) {
			return;
		}
		$named = $patient->masters->named();
		$masters = array_filter($named, is_string(...));
		foreach (array_diff_key($named, $masters) as $address => $problem) {
			yield new Finding(
				'sentinel-fails',
				$masters === [] ? Severity::Problem : Severity::Warning,
				$address,
				"this sentinel does not name the master: {$problem->getMessage()}",
				match (true) {
					$problem instanceof NoAnswer => 'does it run? Are its address and the name of the master in the DSN right?',
					$problem->isAboutRights() => 'are sentinel_user and sentinel_password in the DSN right?',
					default => 'name the sentinels in the DSN, not the data servers. By default their port is 26379',
				},
			);
		}
		if (count(array_unique($masters)) > 1) {
			$said = array_map(fn (string $sentinel, string $master): string => "$sentinel says " . strtr($master, ' ', ':'), array_keys($masters), $masters);
			yield Finding::problem(
				'sentinels-disagree',
				null,
				'the sentinels name different masters: ' . implode(', ', $said),
				'during a failover this passes within seconds. If it stays: can the sentinels reach each other? Do all of them watch the same servers?',
			);
		}
		if ($masters !== []) {
			yield from $this->enough($patient, (string) array_key_first($masters), count($named));
		}
	}

	/** @param int $inDsn how many the DSN names @return iterable<Finding> */
	private function enough(Patient $patient, string $address, int $inDsn): iterable
	{
		$sentinel = $patient->masters->sentinel($address);
		$name = $sentinel->dsn['sentinel'];
		try {
			$able = $sentinel->ask('SENTINEL', 'CKQUORUM', $name);
			$able instanceof RespError && $able->word !== 'NOQUORUM' && throw $able;
			$all = count($sentinel->must('SENTINEL', 'SENTINELS', $name)) + 1;
		} catch (NoAnswer | RespError $problem) {
			yield new Finding(
				'not-checked',
				Severity::Unknown,
				$address,
				"whether there are enough sentinels could not be checked: {$problem->getMessage()}",
				'give sentinel_user the rights +sentinel|ckquorum and +sentinel|sentinels',
			);
			return;
		}
		if ($able instanceof RespError) {
			yield Finding::problem('sentinels-few', $address, "the sentinels cannot replace a master that fails: {$able->getMessage()}", 'start the missing sentinels again');
		} elseif ($all < 3) {
			yield Finding::warning(
				'sentinels-few',
				$address,
				"there are $all sentinels: if a machine with one of them and the master fails, no majority is left to replace the master",
				'run at least three sentinels, each on its own machine',
			);
		}
		if ($inDsn < min($all, 3)) {
			yield Finding::warning(
				'sentinel-seeds',
				null,
				"the DSN names $inDsn of $all sentinels: while none of those answers, new workers do not find the master",
				'add the others to the DSN: &seed=host:26379',
			);
		}
	}
}
