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
	digest CHAR(64) NOT NULL,
	position INTEGER NOT NULL,
	fence BIGINT NOT NULL
)');
$db->exec('CREATE TABLE line (text TEXT NOT NULL)');

/**
 * @param string $file a name that no other delivery has
 * @param list<string> $lines
 */
function import(PDO $db, string $file, array $lines, callable $save): string
{
	if ($file === '' || strlen($file) > 100) {
		throw new InvalidArgumentException('the name of the file must have 1 to 100 bytes');
	}
	$digest = hash('sha256', serialize($lines));
	$lock = new RedisLock("import:$file", ttl: 30.0); // a step takes a second at most
	$fence = $lock->acquire();
	if ($fence === null) {
		return 'another worker imports this file';
	}
	$db->prepare('INSERT INTO import VALUES (?, ?, 0, 0) ON CONFLICT (file) DO NOTHING')->execute([$file, $digest]);
	// From here on the database refuses the workers before us.
	$db->prepare('UPDATE import SET fence = ? WHERE file = ? AND fence < ?')->execute([$fence, $file, $fence]);
	$find = $db->prepare('SELECT position FROM import WHERE file = ? AND digest = ?');
	$find->execute([$file, $digest]);
	$position = $find->fetchAll(PDO::FETCH_COLUMN)[0] ?? throw new RuntimeException("another file had the name $file");

	$move = $db->prepare('UPDATE import SET position = ? WHERE file = ? AND fence = ?');
	foreach (array_slice($lines, (int) $position, preserve_keys: true) as $index => $line) {
		$db->beginTransaction();
		try {
			$move->execute([$index + 1, $file, $fence]);
			if ($move->rowCount() !== 1) {
				return 'another worker has taken over';
			}
			$save($db, $line); // the work of one step
			$db->commit();
		} finally {
			if ($db->inTransaction()) {
				$db->rollBack();
			}
		}
		if (!$lock->renew()) {
			return 'the lock is lost';
		}
	}
	return 'all ' . count($lines) . ' lines are in';
}

$save = fn (PDO $db, string $line) => $db->prepare('INSERT INTO line VALUES (?)')->execute([$line]);
echo import($db, 'prices-2026-11-30.csv', ['apple 10', 'pear 12', 'plum 9'], $save), "\n";
