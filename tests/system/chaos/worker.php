<?php
/*
 * A worker process of the demo. It makes up transfers, tries each until it is decided, and writes down what it was told:
 * a line of JSON for each step, so that a worker that is killed leaves all that it knew.
 */
declare(strict_types=1);

require_once __DIR__ . '/bank.php';
require_once __DIR__ . '/by_call.php';

/** @param array{name: string, seed: int, dsn: string, redis: string, accounts: int, fencing: string, levels: bool, record: string} $setup */
function work(array $setup): void
{
	$dice = new Random\Randomizer(new Random\Engine\Mt19937($setup['seed']));
	$file = fopen($setup['record'], 'a');
	$record = static fn (mixed ...$line) => fwrite($file, json_encode($line) . "\n");
	$locks = new RedisLock\Client($setup['redis'], 'demo:', connectTimeout: 0.3, timeout: 0.3, retryFor: 0.5);
	$claim = fencing($setup['fencing'] === 'call' ? 'none' : $setup['fencing']);
	$think = static function () use ($dice): void {
		// One in fifty takes longer than its lease.
		$long = $dice->getInt(1, 50) === 1;
		usleep($long ? $dice->getInt((int) (LEASE * 1e6), (int) (2 * LEASE * 1e6)) : $dice->getInt(0, 3000));
	};
	$db = null;
	stream_set_blocking(STDIN, false);
	for ($number = 1; fread(STDIN, 1) === '' && !feof(STDIN); $number++) {
		$id = "$setup[name]-$number";
		$from = $dice->getInt(1, $setup['accounts']);
		$to = ($from + $dice->getInt(1, $setup['accounts'] - 1) - 1) % $setup['accounts'] + 1;
		$cents = $dice->getInt(1, 2000);
		// A queue delivers some of them twice.
		for ($deliveries = $dice->getInt(1, 20) === 1 ? 2 : 1, $try = 1; $deliveries > 0 && !feof(STDIN); $try++) {
			$begun = hrtime(true);
			$asked = 0;
			$watched = static function (PDO $db, array $fences) use ($claim, $record, $id, $try, $begun, &$asked): bool {
				// Before it is asked: if the process is killed now, somebody may have been refused because of it.
				$asked++ === 0 && $record('fences', $id, $try, $fences, $begun, hrtime(true));
				return $claim($db, $fences);
			};
			try {
				$levels = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'];
				$db ??= connect($setup['dsn'], $setup['levels'] ? $levels[$dice->getInt(0, 2)] : null);
				$outcome = $setup['fencing'] === 'call'
					? transfer_by_call($db, $locks, $id, "a$from", "a$to", $cents, $think, $watched)
					: transfer_by_hand($db, $locks, $id, "a$from", "a$to", $cents, LEASE, $think, $watched);
			} catch (RedisLock\RedisLockException $problem) {
				$outcome = substr($problem::class, strlen('RedisLock\\'));
			} catch (PDOException $problem) {
				$outcome = 'database failed';
				$db = null;
			}
			$record('end', $id, $try, $outcome, $asked, hrtime(true));
			$deliveries -= (int) in_array($outcome, ['done', 'done before', 'no money'], true);
		}
	}
}
