<?php

/*
 * An import that the next worker resumes where this one stopped. See docs/recipes.md#a-resumable-import.
 *
 * If Redis fails, renew() throws and the job ends. To ride out a short outage, catch FailureException and continue
 * while remaining() covers another step.
 */

declare(strict_types=1);

$db = new PDO('sqlite::memory:'); // use your database here
$db->exec('CREATE TABLE import (
	file VARCHAR(100) NOT NULL PRIMARY KEY,
	position INTEGER NOT NULL,
	fence BIGINT NOT NULL
)');
$db->exec('CREATE TABLE line (text TEXT NOT NULL)');

/** @param list<string> $lines */
function import(PDO $db, string $file, array $lines, callable $save): string
{
	$lock = new RedisLock("import:$file", ttl: 30.0); // a step takes a second at most
	$fence = $lock->acquire();
	if ($fence === null) {
		return 'another worker imports this file';
	}
	$db->prepare('INSERT INTO import VALUES (?, 0, 0) ON CONFLICT DO NOTHING')->execute([$file]);
	$move = $db->prepare('UPDATE import SET position = position + ?, fence = ? WHERE file = ? AND fence <= ?');
	$move->execute([0, $fence, $file, $fence]); // from here on the database refuses the workers before us
	$find = $db->prepare('SELECT position FROM import WHERE file = ?');
	$find->execute([$file]);

	foreach (array_slice($lines, (int) $find->fetchColumn()) as $line) {
		$db->beginTransaction();
		$move->execute([1, $fence, $file, $fence]);
		if ($move->rowCount() !== 1) {
			$db->rollBack();
			return 'another worker has taken over';
		}
		$save($db, $line); // the work of one step
		$db->commit();
		if (!$lock->renew()) {
			return 'the lock is lost';
		}
	}
	return 'all ' . count($lines) . ' lines are in';
}

$save = fn (PDO $db, string $line) => $db->prepare('INSERT INTO line VALUES (?)')->execute([$line]);
echo import($db, 'prices.csv', ['apple 10', 'pear 12', 'plum 9'], $save), "\n";
