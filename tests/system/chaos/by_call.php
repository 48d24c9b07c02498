<?php

/* Runs examples/transfer.php, and records what the checker needs: its fencing tokens, and an entry for each write. */

declare(strict_types=1);

use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Tests\Chaos\ObservedConnection;

require_once __DIR__ . '/../../../examples/transfer.php';

/**
 * Answers like transfer_by_hand(), or with "taken" if Redis has shown the newer holder.
 *
 * @param Closure(): void $work runs between the read and the writes
 * @param Closure(PDO, array<string, int>): mixed $showFences runs before the claim, and before the writes
 */
function transfer_by_call(
	PDO $db,
	RedisLock\Client $locks,
	string $id,
	string $from,
	string $to,
	int $cents,
	Closure $work,
	Closure $showFences,
): string {
	$fences = [];
	$observe = function (string $sql, array $values) use ($db, $id, $from, $to, $cents, $work, $showFences, &$fences) {
		if ($fences === [] && ($fences = fences_in($sql, [$from, $to])) !== []) {
			$showFences($db, $fences);
		}
		if (!str_starts_with($sql, 'UPDATE accounts')) {
			return;
		}
		[$balance, $account] = $values;
		if ($account === $from) {
			$work();
			$showFences($db, $fences);
		}
		$was = $account === $from ? $balance + $cents : $balance - $cents;
		$db->prepare('INSERT INTO entries (transfer, account, fence, was, cents) VALUES (?, ?, ?, ?, ?)')
			->execute([$id, $account, $fences[$account], $was, $balance]);
	};
	ObservedConnection::$observer = $observe;
	try {
		// Without renewal, slow work loses its lock too.
		return transfer($db, new Fenced($db, $locks, LEASE, renewFor: 0.0), $id, $from, $to, $cents)
			? 'done'
			: 'done before';
	} catch (RedisLock\NotAcquiredException) {
		return 'busy';
	} catch (StaleFenceException $stale) {
		return str_contains($stale->getMessage(), 'Redis has issued') ? 'taken' : 'late';
	} catch (DomainException $refusal) {
		return $refusal->getMessage() === 'not enough money' ? 'no money' : throw $refusal;
	} finally {
		ObservedConnection::$observer = null;
	}
}

/**
 * @param list<string> $accounts
 * @return array<string, int> the fencing token that follows the lock name of each account in a claim
 */
function fences_in(string $sql, array $accounts): array
{
	$fences = [];
	foreach ($accounts as $account) {
		if (preg_match('/' . bin2hex("account:$account") . "'\D+(\d{16})/i", $sql, $found) === 1) {
			$fences[$account] = (int) $found[1];
		}
	}
	return $fences;
}
