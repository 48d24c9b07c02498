<?php

/* The worker of docs/extension/workers.md continues after a job that fails, but not after an interruption. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

/** The first job runs this code. */
function two_jobs(string $first): string
{
	return '$jobs = [1, 2]; function process($job) { if ($job === 1) {' . $first . '} echo "processed $job"; }';
}

$trial = new Trial();
$trial->start(BLOCK, two_jobs('throw new DomainException("it fails");'));
['output' => $output, 'status' => $status] = $trial->worker->end();
check($status === 0 && preg_match('/^DomainException: it fails.*processed 2$/s', $output) === 1, 'a failure', $output);

// With a shorter TTL, the next renewal notices the loss sooner.
$trial->start(str_replace('ttl: 30.0', 'ttl: 3.0', BLOCK), two_jobs('tell("working"); while (true) { usleep(1000); }'));
$trial->duringWork($trial->loseLock(...));
['output' => $output, 'status' => $status] = $trial->worker->end();
check(str_contains($output, 'LostException'), 'the interruption is logged', $output);
same([1, false], [$status, str_contains($output, 'processed')], 'the worker exits before the next job');
