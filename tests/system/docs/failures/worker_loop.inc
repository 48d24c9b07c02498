<?php

/*
 * A worker runs the block in its loop, where the block's variables outlive an exception. The block withdraws 2500 of
 * 10000 cents. No lock may stay held, and no update may be lost. races/run.php tries all other places for a pause.
 */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

const PAUSE = <<<'PHP'
	function afterRead(int $cents): int
	{
		tell('read');
		return hear() === 'throw' ? throw new DomainException('the job fails') : $cents;
	}
	PHP;

$trial = new Trial();
$file = "{$trial->server->dir}/accounts.sqlite";
[$setUp, $job] = explode('$lock = new', str_replace(':memory:', $file, BLOCK), 2);
eval($setUp);
$job = preg_replace(['/\$cents = (.*);/', '/^echo /m'], ['$cents = afterRead($1);', '$result = '], $job);
$loop = <<<PHP
	\$db = new PDO('sqlite:$file');
	while (hear()) {
		try {
			\$lock = new $job
			tell('done');
		} catch (Exception \$problem) {
			tell('failed');
		}
	}
	PHP;
$startWorker = function () use ($trial, $loop): Worker {
	$trial->start(str_replace('wait: 5.0', 'wait: 60.0', $loop), PAUSE);
	return $trial->worker;
};
[$first, $second] = [$startWorker(), $startWorker()];
$name = $lock->name;
$expect = function (int $cents, string $what) use ($trial, $db, $name): void {
	same($cents, $db->query('SELECT cents FROM account')->fetchColumn(), "$what: the balance");
	// An unconfirmed release, or a reservation for a waiter, may still be on its way out.
	$isFree = fn () => !$trial->client->inspect($name)['held'];
	wait_until($isFree, "$what: the lock is free long before it expires", 10.0);
};

same(['read', 'failed'], [$first->ask(true), $first->ask('throw')], 'a job throws');
$expect(10000, 'after an exception');

$first->ask(true);
$second->tell(true);
wait_until(fn () => $trial->client->inspect($name)['waiters'], 'the second worker waits');
same(['done', 'read', 'done'], [$first->ask('go'), $second->hear(), $second->ask('go')], 'two workers take turns');
$expect(5000, 'after a race');

$first->ask(true);
$trial->server->connect()->must('PEXPIRE', "redislock:$name", 1);
same(['read', 'done', 'failed'], [$second->ask(true), $second->ask('go'), $first->ask('go')], 'a holder is overtaken');
$expect(2500, 'after a pause');

$first->ask(true);
$trial->server->kill();
$outcome = $first->ask('go');
$cents = $db->query('SELECT cents FROM account')->fetchColumn();
same($outcome === 'done' ? 0 : 2500, $cents, 'in an outage, the job only fails if it has not written');
