<?php

/*
 * What each worker does in the database. A job is an array with these keys:
 *
 *   task    "book" writes two rows in once(), "write" writes one row without a transaction of its own, and
 *           "without a lock" writes two rows in an ordinary transaction
 *   id      the name in those rows, and the ID for once()
 *   pause   where the job waits for the test: after its "read", or in the middle of its "transaction"
 *   sql     a statement to run just before that pause, or else at the job's end
 *   throws  whether the job throws after its pause, as it would if an HTTP call had timed out
 */
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Closure;
use DomainException;

/**
 * @param Closure(string): mixed $query
 * @param Closure(string): mixed $write runs a statement outside any transaction
 * @param Closure(Closure): mixed $transaction
 * @param Closure(string, Closure): bool $once
 */
function book(array $job, Closure $query, Closure $write, Closure $transaction, Closure $once): array
{
	$insert = "INSERT INTO done VALUES ('$job[id]')";
	$work = function () use ($job, $query, $insert): void {
		$query($insert);
		reach('transaction', $job, $query);
		$query($insert);
	};
	$query('SELECT COUNT(*) FROM done');
	reach('read', $job, $query);
	$result = match ($job['task']) {
		'book' => $once($job['id'], $work),
		'write' => $write($insert),
		'without a lock' => $transaction($work),
	};
	reach(null, $job, $query);
	return [$job['task'] === 'book' && !$result ? 'skipped' : 'written'];
}

function reach(?string $point, array $job, Closure $query): void
{
	if (($job['pause'] ?? null) !== $point) {
		return;
	}
	if (isset($job['sql'])) {
		$query($job['sql']);
	}
	if ($point !== null) {
		tell(answer(['paused']));
		hear();
	}
	if ($job['throws'] ?? false) {
		throw new DomainException('The gateway has timed out');
	}
}
