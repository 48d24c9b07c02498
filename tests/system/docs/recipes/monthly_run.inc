<?php

/* The monthly run of docs/recipes/batch-jobs.md charges each wallet once, whatever happens to its two servers. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

$example = file_get_contents(__DIR__ . '/../../../../examples/monthly-fees.php');
preg_match('/^function charge_fees.*?^}/ms', $example, $loop);
$trial = new RecipeTrial("use RedisLock\\Pdo\\Fenced;\n$loop[0]\n" . BLOCK, <<<'SQL'
	CREATE TABLE finished_month (month CHAR(7) PRIMARY KEY);
	CREATE TABLE wallet (id INT PRIMARY KEY, cents INT);
	INSERT INTO wallet VALUES (1, 1000), (2, 1000);
	SQL);
$run = fn (string $month): string => "runMonth(\$db, '$month')";
$state = fn (): array => $trial->column('SELECT cents FROM wallet UNION ALL SELECT COUNT(*) FROM finished_month');

// Both servers run at once, as if Redis had lost the lock of `redislock run`.
$first = $trial->pause($run('2027-01'), 'before UPDATE wallet');
$second = $trial->start($run('2027-01'));
$trial->awaitWaiter('wallet:1');
same(['', ''], [$trial->resume($first), $second->end()['output']], 'both servers succeed');
same([900, 900, 1], $state(), 'after a race');

$trial->kill($trial->pause($run('2027-02'), 'after UPDATE wallet'), 'wallet:1');
same([900, 900, 1], $state(), 'after a kill inside a fee');
$trial->kill($trial->pause($run('2027-02'), 'before INSERT INTO finished_month'));
same([800, 800, 1], $state(), 'after a kill at the end');
same('', $trial->run($run('2027-02')), 'the other server finishes the month');
same([800, 800, 2], $state(), 'without a second fee');

$trial->db->exec("CREATE TRIGGER broken BEFORE UPDATE ON wallet WHEN old.id = 1 BEGIN SELECT RAISE(ABORT, 'no'); END");
check(str_ends_with($trial->run($run('2027-03')), RuntimeException::class), 'a failed wallet fails the command');
same([800, 700, 2], $state(), 'and leaves the month unfinished');
$trial->db->exec('DROP TRIGGER broken');
same('', $trial->run($run('2027-03')), 'the next start finishes it');

$trial->db->exec('DELETE FROM redislock_fences');
same('', $trial->run($run('2027-01')), 'an old month is started again after the clean-up');
same(InvalidArgumentException::class, $trial->run($run('2027-1')), 'or in another spelling');
same([700, 700, 3], $state(), 'one fee for each month');
