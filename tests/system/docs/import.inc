<?php
/* The import of examples/import.php when its worker dies, loses its lock, or is overtaken. */
declare(strict_types=1);

$lines = ['a', 'b', 'c', 'd', 'e'];
$saved = function () use ($db): string {
	$all = implode($db->query('SELECT text FROM line')->fetchAll(PDO::FETCH_COLUMN));
	$db->exec('DELETE FROM line');
	return $all;
};
/** Saves the lines, and at line c something happens. */
$at_c = fn (callable $happens) => function (PDO $db, string $line) use ($save, $happens): void {
	$save($db, $line);
	$line !== 'c' || $happens($db);
};
$saved();

throws(DomainException::class, fn () => import($db, 'dies', $lines, $at_c(fn () => throw new DomainException('it dies'))), 'a worker dies');
same(false, $db->inTransaction(), 'its step is rolled back');
same('all 5 lines are in', import($db, 'dies', $lines, $save), 'the next one goes on');
same('abcde', $saved(), 'each line is there once');

throws(RuntimeException::class, fn () => import($db, 'dies', ['x'], $save), 'a new file of that name', 'another file');
throws(InvalidArgumentException::class, fn () => import($db, '', $lines, $save), 'a file without a name');

same('the lock is lost', import($db, 'lost', $lines, $at_c(fn () => (new RedisLock\Client())->forceRelease('import:lost'))), 'the lock is lost');
same('all 5 lines are in', import($db, 'lost', $lines, $save), 'the next one goes on');
same('abcde', $saved(), 'each line is there once');

$overtaken = $at_c(fn (PDO $db) => $db->exec("UPDATE import SET fence = fence + 1000000 WHERE file = 'late'"));
same('another worker has taken over', import($db, 'late', $lines, $overtaken), 'another worker has a larger fence');
same('abc', $saved(), 'the late one writes no more');

// As on PostgreSQL, where a step that catches a failed statement commits nothing.
import($db, 'skips', $lines, $at_c(fn (PDO $db) => $db->exec('ROLLBACK; BEGIN')));
import($db, 'skips', $lines, $save);
same('abde', $saved(), 'a skipped line repeats no other');
