<?php

/*
 * Locks, begins, commits and releases, in that order. See docs/recipes.md#release-after-the-commit.
 *
 * It is not fenced: if Redis loses the lock, two workers can both commit. docs/fencing.md prevents that.
 * A LostException can follow the commit, so make the work safe to repeat before you retry it.
 */

declare(strict_types=1);

$db = new PDO('sqlite::memory:'); // use your database here
$db->exec('CREATE TABLE booking (room INTEGER NOT NULL)');

/** Build $name from a row's key, and not from a request's text. See docs/locks.md#choosing-a-name. */
function lockedTransaction(PDO $db, string $name, callable $work): mixed
{
	$lock = new RedisLock($name, ttl: 30.0);
	return $lock->synchronized(function (int $fence) use ($db, $lock, $work) {
		$db->beginTransaction(); // throws inside a caller's transaction, which would outlast the lock
		try {
			$result = $work($db, $fence);
			$lock->assertHeld();
			$db->commit();
			return $result;
		} finally {
			if ($db->inTransaction()) {
				$db->rollBack();
			}
		}
	}, wait: 5.0);
}

echo lockedTransaction($db, 'room:7', fn (PDO $db) => $db->exec('INSERT INTO booking VALUES (7)')), " booking\n";
