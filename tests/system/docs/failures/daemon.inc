<?php

/*
 * The daemon of docs/extension/workers.md still has its lock after its parent has ended, so a second one cannot start.
 */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

const SERVE = <<<'PHP'
	function serve(RedisLock $lock): void
	{
		tell('serving');
		hear();
	}
	PHP;

$trial = new Trial();
$trial->start(BLOCK, SERVE);
$first = $trial->worker;
same('serving', $first->hear(), 'the first daemon starts');
wait_until(fn () => in_array(process_state($first->pid), ['', 'Z'], true), 'its parent ends');

$trial->start(BLOCK, SERVE);
$said = $trial->worker->end()['output'];
check(str_contains($said, 'Another daemon is running'), 'the second daemon is refused', $said);
$first->end();

// These checks run in the block's child process, whose exit status nobody sees.
if (Checks::$failed > 0) {
	exit;
}
