<?php
/*
 * The transfer of examples/transfer.php without Fenced. It checks its fencing tokens by hand, with a column in each row
 * or with FenceGuard, or not at all.
 *
 *     CREATE TABLE accounts (id VARCHAR(16) PRIMARY KEY, cents BIGINT, fence BIGINT NOT NULL DEFAULT 0);
 *     CREATE TABLE entries (transfer VARCHAR(36), account VARCHAR(16), fence BIGINT, was BIGINT, cents BIGINT,
 *         PRIMARY KEY (transfer, account));
 *
 * On MySQL and MariaDB write VARBINARY for VARCHAR, or two ids that differ only by case count as one.
 */
declare(strict_types=1);

/**
 * @param string $id a queue may deliver a transfer twice; its id makes the second time harmless. All users share these
 *        ids, so create it on your server: a visitor who chooses one can have somebody else's transfer skipped
 * @param string $from check first that this account belongs to the user
 * @param int $cents check that a request's amount is an integer, because PHP turns 1.5 into 1 without strict_types
 * @param float $lease seconds; how long a worker that dies keeps the others from its accounts
 * @param (callable(): void)|null $work what takes its time between reading and writing; the demo waits there
 * @param (Closure(PDO, array<string, int>): bool)|string $claim the demo also tries what happens without it
 * @return string done, done before, no money; or try again later: busy (somebody else has an account), late (we lost ours)
 * @throws ValueError if an argument is wrong or an account does not exist: do not try again
 * @throws Exception if Redis or the database fails: try again with the same $id, on a new connection to the database
 */
function transfer_by_hand(
	PDO $db,
	RedisLock\Client $locks,
	string $id,
	string $from,
	string $to,
	int $cents,
	float $lease = 10.0,
	?callable $work = null,
	Closure|string $claim = 'claim',
): string {
	if ($id === '') {
		throw new ValueError('a transfer needs an id');
	}
	if ($from === $to || $cents <= 0) {
		throw new ValueError("a transfer needs two accounts and a positive amount, not $from, $to and $cents");
	}
	// Both accounts or neither. When the function ends, $held is destroyed, and that gives the locks back.
	$held = $locks->locks(["account:$from", "account:$to"], $lease);
	$taken = $held->acquire(wait: 0.5);
	if ($taken === null) {
		return 'busy';
	}
	// The database locks the rows as we touch them. Everybody does that in the same order, or two could wait for each other.
	$accounts = [$from, $to];
	sort($accounts, SORT_STRING);
	$fences = [];
	foreach ($accounts as $account) {
		$fences[$account] = $taken["account:$account"];
	}

	// 1. Our fences go on the rows. From here on the database refuses whoever held the locks before us.
	$db->beginTransaction();
	try {
		if (!$claim($db, $fences)) {
			return 'late';
		}
		$done = $db->prepare('SELECT 1 FROM entries WHERE transfer = ?');
		$done->execute([$id]);
		$isDone = $done->fetchAll() !== [];
		$read = $db->prepare('SELECT id, cents FROM accounts WHERE id IN (?, ?)');
		$read->execute($accounts);
		$was = array_map('intval', $read->fetchAll(PDO::FETCH_KEY_PAIR));
		$db->commit();
	} finally {
		if ($db->inTransaction()) {
			$db->rollBack();
		}
	}
	if (!isset($was[$from], $was[$to])) {
		throw new ValueError("the database spells the account $from or $to in another way");
	}
	if ($isDone) {
		return 'done before';
	}

	// 2. Compute. This may take longer than the lease: the machine swaps, a container is frozen. No transaction is open.
	if ($was[$from] < $cents) {
		return 'no money';
	}
	$work === null || $work();
	$now = [$from => $was[$from] - $cents, $to => $was[$to] + $cents];

	// 3. Write, unless somebody with a larger fence has come in between. All or nothing.
	$db->beginTransaction();
	try {
		if (!$claim($db, $fences)) {
			return 'late';
		}
		foreach ($accounts as $account) {
			$db->prepare('UPDATE accounts SET cents = ? WHERE id = ?')->execute([$now[$account], $account]);
			$db->prepare('INSERT INTO entries (transfer, account, fence, was, cents) VALUES (?, ?, ?, ?, ?)')
				->execute([$id, $account, $fences[$account], $was[$account], $now[$account]]);
		}
		$db->commit();
	} finally {
		if ($db->inTransaction()) {
			$db->rollBack();
		}
	}
	return 'done';
}

/**
 * Puts our fences on the rows. False: a row has a larger one, so somebody else has had the lock since. The rows stay
 * locked until the transaction ends.
 *
 * @param array<string, int> $fences account => fence
 */
function claim(PDO $db, array $fences): bool
{
	$update = $db->prepare('UPDATE accounts SET fence = ? WHERE id = ? AND fence <= ?');
	foreach ($fences as $account => $fence) {
		$update->execute([$fence, $account, $fence]);
		// On MySQL the connection needs PDO::MYSQL_ATTR_FOUND_ROWS, or a row that has our fence already counts as refused.
		if ($update->rowCount() !== 1) {
			$find = $db->prepare('SELECT 1 FROM accounts WHERE id = ?');
			$find->execute([$account]);
			if ($find->fetchAll() === []) {
				throw new ValueError("there is no account $account");
			}
			return false;
		}
	}
	return true;
}
